/** Calls functions on workers, outside the task system (`Client.run` in distributed/client.py). */

import type { Deadline } from "../internal/async/deadline.ts";
import { DistributedError, wrongArgument } from "../internal/errors.ts";
import { FUNCTION } from "../internal/options/validators.ts";
import { checkArgument } from "../runtime/options/options.ts";
import { sendActor } from "../protocol/messages/requests/actor_handles.ts";
import { type Address, isRecord, type Key } from "../protocol/messages/types/field_validators.ts";
import { programOf } from "../protocol/messages/types/programs.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { decodeError } from "../protocol/values/errors/remote_error.ts";
import { Serialized } from "../protocol/msgpack/serialized.ts";
import { deserializeValue, serializeArguments } from "../protocol/values/serialize.ts";
import { argumentsFor, checkBesideClasses, functionBody } from "./functions/function_source.ts";
import { withOwnClasses } from "./functions/registered_classes.ts";
import { taskError } from "./futures/task_error.ts";
import type { Session } from "./session/session.ts";
import { noWorkersMessage, typescriptWorkers } from "./connection/wait_for_workers.ts";
import { extractFutures } from "./submit/arguments.ts";
import { argumentsToSend } from "./connection/inproc_payload_copies.ts";
import { NO_RUN_IN_SANDBOX } from "../protocol/messages/types/sandbox.ts";
import { annotationsOf, type TaskOptions } from "./options/task_options.ts";

/**
 * A function failed on at least one of the workers on which {@linkcode Client.run} called it.
 *
 * ```ts
 * import { Client, RunError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * try {
 *   await client.run((path: string) => Deno.statSync(path).size, "/no/such/file");
 * } catch (error) {
 *   if (error instanceof RunError) console.log(Object.keys(error.results).length); // 0
 * }
 * ```
 */
export class RunError extends DistributedError {
  /**
   * Errors by worker address. Each is also an instance of its original class, if the client has that class.
   */
  readonly errors: Readonly<Record<Address, Error>>;
  /** Results of the workers on which the call succeeded, by address. */
  readonly results: Readonly<Record<Address, unknown>>;

  /** Not for user code: the client creates these errors. */
  constructor(
    name: string,
    errors: Readonly<Record<Address, Error>>,
    results: Readonly<Record<Address, unknown>>,
  ) {
    const [first] = Object.entries(errors);
    const count = Object.keys(errors).length;
    const all = count + Object.keys(results).length;
    super(
      "RUN_FAILED",
      `"${name}" failed on ${count} of ${all} workers, at ${first?.[0]}: ${first?.[1].message}`,
      { cause: first?.[1] },
    );
    this.errors = errors;
    this.results = results;
  }
}

/** Task options that `run` refuses, because it could not enforce them. */
const REFUSED = ["permissions", "resources", "rerun"] as const;

/** Calls a function on workers; see `Client.run`. */
export async function runOnWorkers(
  session: Session,
  fn: (...args: never[]) => unknown,
  given: readonly unknown[],
  options: TaskOptions,
): Promise<Record<Address, unknown>> {
  checkArgument("Client.run", "fn", fn, FUNCTION);
  const annotations = annotationsOf(options);
  if (annotations.permissions?.inherited) throw wrongArgument(`Cannot run a function: ${NO_RUN_IN_SANDBOX}`);
  for (const option of REFUSED) {
    if (annotations[option] === undefined) continue;
    throw wrongArgument(
      `Client.run does not support the option "${option}", which applies only to tasks: use Client.submit`,
    );
  }
  session.lifecycle.checkOpen();
  const [{ name, body }, serialized] = withOwnClasses(() => {
    const made = functionBody(fn);
    const args = argumentsFor(made, given);
    extractFutures(
      args,
      () => "Client.run takes values, not Futures; pass the result of await future.result() instead",
    );
    checkBesideClasses(made, given);
    return [made, serializeArguments(args, sendActor)] as const;
  });
  const program = programOf(session.scheduler.clientId);
  const msg = { op: "run", body, args: argumentsToSend(serialized, session.sharesMemory), program };
  const what = `"${name}" on workers`;
  using deadline = session.lifecycle.deadline(options, what);
  const { workers } = options;
  const refuse = (why: string) => new DistributedError("NO_WORKER", `Cannot run "${name}": ${why}`);
  let chosen = workers === undefined ? null : await workersNamed(session, workers, deadline);
  if (session.scheduler.isPython) {
    // List the TypeScript workers explicitly, because Dask's scheduler would send the call to Python workers
    // too.
    const able = await typescriptWorkers(session.scheduler, deadline);
    if (able.length === 0) throw refuse(noWorkersMessage(session.scheduler.address));
    chosen ??= able;
  }
  const request = { msg, workers: chosen, hosts: null, nanny: false, on_error: "return" } as const;
  const { broadcast, identity } = SCHEDULER_OPERATIONS;
  const ask = () => session.scheduler.ask(broadcast, request, deadline, what);
  let answers = await ask();
  if (chosen === null && isEmpty(answers)) {
    const { workers: all } = await session.scheduler.ask(identity, { n_workers: 1 }, deadline, "identity");
    // If the cluster has workers but none replied, they are probably all Python workers. A TypeScript worker
    // may just have joined, though, so ask once more before failing.
    if (!isEmpty(all) && isEmpty(answers = await ask())) {
      throw refuse(noWorkersMessage(session.scheduler.address));
    }
  }
  const results: Record<Address, unknown> = Object.create(null);
  const errors: Record<Address, Error> = Object.create(null);
  for (const [address, answer] of Object.entries(answers) as [Address, unknown][]) {
    if (isRecord(answer) && answer["result"] instanceof Serialized) {
      results[address] = deserializeValue(answer["result"]);
    } else {
      const info = decodeError(isRecord(answer) ? answer["exception"] : answer);
      errors[address] = taskError(name as Key, info, { path: [name as Key], worker: address, attempt: 1 });
    }
  }
  if (Object.keys(errors).length > 0) throw new RunError(name, errors, results);
  return results;
}

function isEmpty(record: object): boolean {
  return Object.keys(record).length === 0;
}

/** Resolves worker addresses, names or hosts to addresses. */
async function workersNamed(
  session: Session,
  places: readonly string[],
  deadline: Deadline,
): Promise<string[]> {
  const { identity } = SCHEDULER_OPERATIONS;
  const { workers } = await session.scheduler.ask(identity, { n_workers: -1 }, deadline, "identity");
  const found = places.map((place) => {
    const own = Object.entries(workers).filter(([address, { name, host }]) => {
      return [address, name, host].includes(place);
    });
    if (own.length > 0) return own.map(([address]) => address);
    throw new DistributedError("NO_WORKER", `Cannot run a function on "${place}": there is no such worker`);
  });
  return [...new Set(found.flat())];
}
