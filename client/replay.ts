/**
 * `Client.replay` and `Client.inputsOf`. Loaded on demand, together with the workers' loader of functions.
 */

import type { Deadline } from "../internal/async/deadline.ts";
import { DistributedError, wrongArgument } from "../internal/errors.ts";
import { replayCall, sentArguments } from "../launcher/replay.ts";
import { layoutOf, ownArguments } from "../protocol/messages/functions/call_layout.ts";
import type { CallRefusal, TaskCall } from "../protocol/messages/requests/debugging.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import type { Key } from "../protocol/messages/types/field_validators.ts";
import { KEY } from "../protocol/messages/types/name_validators.ts";
import { checkArgument, checkOptions } from "../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import { relocate, withLocalLines } from "./functions/program/local_source.ts";
import { type Future, isFuture, isReleased, keyOfFuture, whyUnusable } from "./futures/future.ts";
import type { Session } from "./session/session.ts";

type Method = "replay" | "inputsOf";

const ABOUT = { ...KEY, wanted: "a Future or the key of a task" };

/** Calls a task's function in this process; see `Client.replay`. */
export async function replay(
  session: Session,
  about: Future<unknown> | string,
  options: WaitOptions | undefined,
): Promise<unknown> {
  const call = await fetchCall(session, "replay", about, options);
  const signal = options?.signal ?? new AbortController().signal;
  try {
    return await replayCall(call, { relocate, signal, refusal: (refusal) => errorOf("replay", refusal) });
  } catch (error) {
    if (error instanceof Error && typeof error.stack === "string") {
      Reflect.set(error, "stack", withLocalLines(error.stack));
    }
    throw error;
  }
}

/** Returns the arguments of a task; see `Client.inputsOf`. */
export async function inputsOf(
  session: Session,
  about: Future<unknown> | string,
  options: WaitOptions | undefined,
): Promise<unknown[]> {
  const call = await fetchCall(session, "inputsOf", about, options);
  const args = sentArguments(call, { refusal: (refusal) => errorOf("inputsOf", refusal) });
  return ownArguments(layoutOf(call.body), args);
}

async function fetchCall(
  session: Session,
  method: Method,
  about: Future<unknown> | string,
  options: WaitOptions | undefined,
): Promise<TaskCall> {
  checkOptions(`Client.${method}`, options, WAIT_OPTIONS);
  if (!isFuture(about)) checkArgument(`Client.${method}`, "about", about, ABOUT);
  const { scheduler, lifecycle } = session;
  scheduler.refuseOnDask(`keeps no inputs of failed tasks, so ${method} can't work`);
  using deadline = lifecycle.deadline(options, `the inputs of task "${isFuture(about) ? about.key : about}"`);
  if (isFuture(about)) await untilEnded(session, method, about, deadline);
  else await scheduler.acknowledged(deadline);
  const request = { key: isFuture(about) ? keyOfFuture(about) : about as Key, to_run: method === "replay" };
  const reply = await scheduler.ask(SCHEDULER_OPERATIONS.get_call, request, deadline, "get_call");
  if (!("code" in reply)) return reply;
  // This use also keeps the Future, and so its task, from being garbage collected during the request.
  if (isFuture(about)) checkUsable(session, method, about);
  throw errorOf(method, reply);
}

/** Waits until a task has finished or failed. Throws if it is cancelled. */
async function untilEnded(
  session: Session,
  method: Method,
  future: Future<unknown>,
  deadline: Deadline,
): Promise<void> {
  checkUsable(session, method, future);
  const error = await future.exception(deadline.signal && { signal: deadline.signal });
  if (future.status === "cancelled") throw error;
}

function checkUsable({ scheduler }: Session, method: Method, future: Future<unknown>): void {
  const why = isReleased(future)
    ? "it was released; keep a failed Future until you have debugged it"
    : whyUnusable(future, scheduler.address);
  if (why !== undefined) {
    throw wrongArgument(`Client.${method} can't take the Future "${future.key}": ${why}`);
  }
}

function errorOf(method: Method, { code, key, reason }: CallRefusal): Error {
  const what = method === "replay" ? "replay" : "get the inputs of";
  return new DistributedError(code, `Cannot ${what} task "${key}": ${reason}`);
}
