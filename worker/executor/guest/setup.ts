/**
 * Sets up a thread or process to run tasks: the task loop, console capture, error handlers and the task API.
 */

import { announceMemory } from "../../../runtime/memory/task_memory.ts";
import { announceFiles } from "../../../runtime/memory/task_files.ts";
import process from "node:process";
import { type ClientTask, registerTaskServices } from "../../../runtime/task_client_interface.ts";
import { setErrorLength } from "../../../protocol/values/errors/size_limits.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { cleanMessagesBy, tracebackText } from "../../../protocol/values/errors/remote_error.ts";
import { cleanStacksBy } from "../../../protocol/values/clone/encode.ts";
import { THREAD } from "./actors/actor_host.ts";
import { Builtins } from "./guards/builtins.ts";
import { keepContextOfTimeouts, trackTimerErrors } from "../../../internal/async/timer_errors.ts";
import { captureConsole, ConsoleLimit } from "./console_capture.ts";
import { announceTasks } from "../current_task.ts";
import { hostFusedRuns } from "./functions/fused_function.ts";
import { CallSender } from "../channel/actor_calls.ts";
import type { ThreadCommand, ThreadReport } from "../channel/messages.ts";
import { cleanStack } from "./functions/stack_positions.ts";
import { findProgramBy } from "./programs/program.ts";
import { separateEnvironments } from "./programs/program_environment.ts";
import { ThreadOwner } from "./programs/thread_owner.ts";
import { ThreadTimeZone } from "./programs/time_zone.ts";
import { RunnerFiles } from "./memory/runner_files.ts";
import { IoPauses } from "./io_pauses.ts";
import { SharedInputs } from "./inputs/shared_inputs.ts";
import type { Slots } from "../channel/slots.ts";
import { hideChecks, withoutChecks } from "./guards/cancellation_checks.ts";
import { TaskActors } from "./actors/task_actors.ts";
import { watchIo } from "./pending_work/watch_io.ts";
import { WorkTracker } from "./pending_work/work_tracker.ts";
import { ProxiedConnections } from "./proxied_connections.ts";
import { TaskChannels } from "./task/task_channels.ts";
import type { ActiveTasks } from "./task/active_tasks.ts";
import { TaskLoop, type TaskLoopParts } from "./task_loop.ts";
import type { TaskSettings } from "../task_settings.ts";

/** What the hosting thread or process provides to the task loop. */
export interface TaskHost<Large> extends Pick<TaskLoopParts<Large>, "sharesResults" | "governor" | "sliced"> {
  /** The shared task table, through which tasks are withdrawn and stopped. */
  readonly slots: Slots;
  /** Settings for running tasks. */
  readonly settings: TaskSettings;
  /** Sends a report to the executor. */
  readonly post: (report: ThreadReport<Large>) => void;
  /** Converts a large frame of a result for sending. */
  readonly large: (frame: Uint8Array) => Large;
  /** Converts a large frame of an actor call's arguments for sending. Default: `large`. */
  readonly largeArgument?: (frame: Uint8Array) => Large;
  /** Exits this thread or process at once. */
  readonly exit: () => void;
  /** Called when the loop starts or stops awaiting asynchronous tasks. */
  readonly onAwait?: (isAwaiting: boolean) => void;
}

/** Handle to a running task loop. */
export interface RunningTasks {
  /** Handles a command. */
  readonly handle: (command: ThreadCommand) => void;
  /** Exits this thread. Idempotent. */
  readonly end: () => void;
}

/** Calls `act` before this thread or process exits. Node and Deno have different events for that. */
function onExit(act: () => void): void {
  process.on("exit", act);
  addEventListener("unload", act);
}

/**
 * Records that the calling task has created a client. If the task creates an actor, the client lives as long
 * as the actor.
 */
function noteClient(tasks: ActiveTasks): ClientTask {
  const ended = THREAD.endOfActorMadeBy(tasks.caller() ?? tasks.origin());
  if (ended === undefined) return tasks.noteClient();
  // An actor's constructor can't await, so its task may have ended by the time the client's code is loaded.
  // The client is then tied only to the actor.
  const ofTask = tasks.caller() && tasks.noteClient();
  return { stopped: new Promise(() => {}), spare() {}, secede() {}, ...ofTask, ended, beforeEnd: undefined };
}

/** Starts the task loop in this thread. */
export function startTaskLoop<Large>(host: TaskHost<Large>): RunningTasks {
  const { settings, post, large, largeArgument, exit, onAwait = () => {} } = host;
  let isEnding = false;
  // Guard against a second call, as exit listeners must run only once. The close request arrives twice, as a
  // message and through shared memory, because a task can block either route.
  const end = (): void => {
    if (isEnding) return;
    isEnding = true;
    try {
      host.slots.withoutStops(exit);
    } catch { // fails if a task has frozen `globalThis`, for example
      post({
        op: "unusable",
        reason: "its thread or process failed to exit when asked to",
        functionHash: undefined,
      });
    }
  };
  setErrorLength(settings.errorLength);
  cleanStacksBy(cleanStack);
  cleanMessagesBy(withoutChecks);
  if (settings.loopChecks) hideChecks();
  const work = new WorkTracker(() => loop.tasks.origin(), post);
  const builtins = new Builtins();
  const inputs = new SharedInputs(
    settings,
    host.governor.ledger,
    builtins,
    (text, slot) => post({ op: "log", level: "warning", text, slot }),
  );
  const pauses = new IoPauses();
  const calls = new CallSender({ large: largeArgument ?? large, post });
  const { at: actorAt } = new TaskActors({
    send: (request, onPart) => calls.send(request, onPart),
    caller() {
      const task = loop.tasks.caller() && loop.tasks.noteClient();
      // An actor's own call must not wait for the calls that it makes, which may be waiting for it.
      return task && settings.keepsState ? { ...task, beforeEnd: undefined } : task;
    },
    begin: (name) => work.begin(name, "write"),
  });
  const timeZone = new ThreadTimeZone(() => builtins.record());
  const owner = new ThreadOwner(work, timeZone);
  const output = new ConsoleLimit(post);
  const files = new RunnerFiles(settings.disk);
  const parts = {
    ...host,
    onAwait,
    pauses,
    inputs,
    actorAt,
    builtins,
    owner,
    timeZone,
    files,
    output,
    work,
  };
  const loop: TaskLoop<Large> = new TaskLoop(parts);
  findProgramBy(() => loop.program);
  hostFusedRuns(host.slots, () => loop.tasks.caller());
  announceTasks(() => loop.tasks.currentTask());
  const caller = () => loop.tasks.caller();
  announceMemory({
    readAheadBytes: () => host.governor.readAheadBytes,
    check: (nbytes, describe) => host.governor.duringTask(caller, nbytes, describe),
    nativeShare() {
      const { maxBytes = null } = settings.disk ?? {};
      const diskBytes = maxBytes === null ? undefined : maxBytes / settings.nthreads;
      return { bytes: host.governor.nativeBytes, limit: host.governor.ledger.limit, diskBytes };
    },
    reserve(nbytes, describe) {
      const run = caller();
      if (run !== undefined) {
        host.governor.makeRoom(run, nbytes, () => ({ text: describe(), totalBytes: nbytes }));
      }
    },
  });
  announceFiles({
    folder() {
      const run = caller();
      return run && files.folderOf(run);
    },
    keep(path) {
      const run = caller();
      return run && files.keep(run, path);
    },
  });
  const connections = new ProxiedConnections((message) => post({ op: "proxy", message }), pauses);
  const channels = new TaskChannels();
  registerTaskServices({
    scheduler: settings.scheduler,
    clientSettings: settings.clientSettings,
    sandbox: settings.permissions?.chosen,
    task: () => loop.tasks.caller(),
    program: () => loop.program.id,
    open: (address, expect, first) => connections.open(address, expect, first),
    secede: () => loop.secede(loop.tasks.caller()),
    channel() {
      const run = loop.tasks.caller();
      return run &&
        channels.open((report) => run.isEnded || post({ op: "task-report", slot: run.slot, report }));
    },
    noteClient: () => noteClient(loop.tasks),
  });
  captureConsole((level, text) => output.write(level, text, loop.tasks.slot));

  const throwerOf = trackTimerErrors(loop.tasks.origin, (timer, callback) => work.addTimer(timer, callback));
  watchIo(work);
  keepContextOfTimeouts();
  // An uncaught error from a timer or promise of a finished task is reported, but affects neither the
  // thread nor other tasks. If the task is still running, it fails: its promise might never settle, and a
  // standalone program would exit here. User listeners for these events are ignored, as an earlier task may
  // have left them.
  const onStray = (error: unknown, thrower: ReturnType<typeof throwerOf>): void => {
    if (thrower !== undefined && loop.failAwaited(thrower, error)) return THREAD.giveUp(thrower.hash, error);
    if (thrower !== undefined) work.noteUncaught(thrower, error);
    const who = thrower === undefined ? "a task" : `task "${keyText(thrower.key)}"`;
    let text = "(the error can't be formatted)";
    try {
      text = tracebackText(error, cleanStack);
    } catch {
      // The error's own getters or methods threw.
    }
    post({ op: "stray", text: `thrown by ${who} outside its promise: ${text}` });
  };
  process.on("uncaughtException", (error) => onStray(error, throwerOf(error)));
  process.on("unhandledRejection", (error) => onStray(error, loop.tasks.origin()));
  // Report buffered outcomes before exiting, so that a task that exits its thread doesn't lose the results of
  // other tasks.
  onExit(() => {
    loop.flush();
    post({ op: "exit", slot: loop.tasks.slot });
  });

  separateEnvironments();
  owner.record(); // last, so that nothing above counts as a program's change

  const handle = (command: ThreadCommand): void => {
    if (command.op === "close") end();
    else if (command.op === "collect-garbage") host.governor.onRequest(command.isTight);
    else if (command.op === "interrupt") loop.tasks.interrupt(command.slot);
    else if (command.op === "sampler") loop.tasks.yieldToSampler();
    else if (command.op === "proxy") connections.handle(command.message);
    else if (command.op === "permits-granted") channels.grant(command);
    else if (command.op === "calls") calls.handle(command);
    else loop.handle(command);
  };
  return { handle, end };
}
