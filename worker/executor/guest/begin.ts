/**
 * Begins to run tasks in this thread: the task loop, and what has to be around it.
 *
 * @module
 */

import process from "node:process";
import { makeRoom } from "../../../internal/v8/shared_memory.ts";
import { announcePlace, type ClientTask } from "../../../internal/task_place.ts";
import { setErrorLength } from "../../../protocol/values/error_length.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import { cleanMessagesBy, tracebackText } from "../../../protocol/values/remote_error.ts";
import { cleanStacksBy } from "../../../protocol/values/structured_clone.ts";
import { THREAD } from "./loading/actor.ts";
import { Builtins } from "./guards/builtins.ts";
import { noteThrowers } from "./guards/callbacks.ts";
import { captureConsole } from "./loading/console.ts";
import { announceTasks } from "../current_task.ts";
import { hostFusedRuns } from "./loading/fused_function.ts";
import { CallSender } from "../channel/packed_calls.ts";
import type { ThreadCommand, ThreadReport } from "../channel/packing.ts";
import { cleanStack } from "./loading/positions.ts";
import { LinkPauses } from "./link_pauses.ts";
import { SharedInputs } from "./inputs/shared_inputs.ts";
import type { Slots } from "../channel/slots.ts";
import { hideChecks, withoutChecks } from "./loading/stop_checks.ts";
import { TaskActors } from "./task_actors.ts";
import { TaskLinks } from "./task_links.ts";
import { TaskLoop, type TaskLoopParts } from "./task_loop.ts";
import type { TaskRules } from "../channel/task_rules.ts";

/** What a place to run tasks in gives. */
export interface Surroundings<Large> extends Pick<TaskLoopParts<Large>, "sharesResults" | "processLimit"> {
  /** Where tasks are, shared with whoever takes them back, or has them end. */
  readonly slots: Slots;
  /** How tasks run. */
  readonly rules: TaskRules;
  /** Reports to the executor. */
  readonly post: (report: ThreadReport<Large>) => void;
  /** Makes of a large frame of a result what is reported. */
  readonly large: (frame: Uint8Array) => Large;
  /** The same for arguments with which tasks call actors. Default: `large`. */
  readonly largeArgument?: (frame: Uint8Array) => Large;
  /** Ends this thread or process at once. */
  readonly exit: () => void;
  /** Called when it begins or stops waiting for a promise. */
  readonly onAwait?: (isAwaiting: boolean) => void;
}

/** Tasks run. */
export interface RunningTasks {
  /** Handles a command. */
  readonly handle: (command: ThreadCommand) => void;
  /** Ends this thread. Idempotent. */
  readonly end: () => void;
}

/** Calls `act` before this thread or process ends by itself: Node and Deno tell that in different ways. */
function onExit(act: () => void): void {
  process.on("exit", act);
  addEventListener("unload", act);
}

function freeMemory(inputs: SharedInputs): void {
  inputs.clear();
  makeRoom();
}

/** The client of a task that makes an actor is the actor's. */
function noteClient<Large>(loop: TaskLoop<Large>): ClientTask {
  const ended = THREAD.endOfActorMadeBy(loop.caller() ?? loop.origin());
  if (ended === undefined) return loop.noteClient();
  // A constructor can't wait, so its task may be over when the client's code is loaded.
  if (loop.caller() === undefined) return { stopped: new Promise(() => {}), ended, spare() {}, secede() {} };
  return { ...loop.noteClient(), ended };
}

/** Begins. */
export function beginTasks<Large>(surroundings: Surroundings<Large>): RunningTasks {
  const { rules, post, large, largeArgument, exit, onAwait = () => {} } = surroundings;
  let isEnding = false;
  // A thread is told to end in two ways, as a task can block either. Listeners of the exit must run once.
  const end = (): void => {
    if (isEnding) return;
    isEnding = true;
    try {
      exit();
    } catch { // a frozen `globalThis` is enough
      post({ op: "unusable", reason: "it could not end by itself", functionHash: undefined });
    }
  };
  setErrorLength(rules.errorLength);
  cleanStacksBy(cleanStack);
  cleanMessagesBy(withoutChecks);
  if (rules.loopChecks) hideChecks();
  const builtins = new Builtins();
  const inputs = new SharedInputs(
    rules,
    builtins,
    (text, slot) => post({ op: "log", level: "warning", text, slot }),
  );
  const pauses = new LinkPauses();
  const calls = new CallSender({ large: largeArgument ?? large, post });
  const { at: actorAt } = new TaskActors({
    send: (request, onPart) => calls.send(request, onPart),
    stopOfCaller: () => loop.caller() && loop.noteClient().stopped, // the same notice as for a client
  });
  const parts = { ...surroundings, onAwait, pauses, inputs, actorAt, builtins };
  const loop: TaskLoop<Large> = new TaskLoop(parts);
  hostFusedRuns(surroundings.slots, () => loop.caller());
  announceTasks(() => loop.currentTask());
  const links = new TaskLinks((message) => post({ op: "link", message }), pauses);
  announcePlace({
    scheduler: rules.scheduler,
    task: () => loop.caller(),
    open: (address, expect, first) => links.open(address, expect, first),
    noteClient: () => noteClient(loop),
  });
  captureConsole((level, text) => post({ op: "log", level, text, slot: loop.slot }));

  const throwerOf = noteThrowers(loop.origin);
  // A task may leave promises and timers behind: what they throw is told, and ends neither the thread nor
  // another task. But a task that runs fails: what it waits for may never come, and a program of its own
  // would end here. Listeners for that don't count: they may be what an earlier task left behind.
  const onStray = (error: unknown, thrower: ReturnType<typeof throwerOf>): void => {
    if (thrower !== undefined && loop.failAwaited(thrower, error)) return THREAD.giveUp(thrower.hash, error);
    const who = thrower === undefined ? "a task" : `task "${keyText(thrower.key)}"`;
    let text = "an error without a text";
    try {
      text = tracebackText(error, cleanStack);
    } catch {
      // The error's own methods fail.
    }
    post({ op: "stray", text: `what ${who} threw outside of its promise: ${text}` });
  };
  process.on("uncaughtException", (error) => onStray(error, throwerOf(error)));
  process.on("unhandledRejection", (error) => onStray(error, loop.origin()));
  // A task that ends its thread must not take the results of others with it.
  onExit(() => {
    loop.flush();
    post({ op: "exit", slot: loop.slot });
  });

  const handle = (command: ThreadCommand): void => {
    if (command.op === "close") end();
    else if (command.op === "collect-garbage") freeMemory(inputs);
    else if (command.op === "interrupt") loop.interrupt(command.slot);
    else if (command.op === "link") links.handle(command.message);
    else if (command.op === "calls") calls.handle(command);
    else loop.handle(command);
  };
  return { handle, end };
}
