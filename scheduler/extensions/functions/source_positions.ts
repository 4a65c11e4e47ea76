/**
 * Asks clients where positions in their functions are in the user's files, for the errors and profiles that
 * the scheduler shows. Finding that takes milliseconds, so clients don't send it with each function.
 */

import { type Position, positionOf, withPlaces } from "../../../protocol/messages/functions/task_frames.ts";
import { POSITIONS_MAX } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { decodeError, type RemoteErrorInfo } from "../../../protocol/values/errors/remote_error.ts";
import type { TaskFailure } from "../../state/model/records/task_details.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import { resumeRequest, wait } from "../coordination/request_helpers.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";

/** Seconds that a profile waits for clients, which may be busy. */
const ANSWER_SECONDS = 3;

/**
 * Returns the error of a failed task and its causes, with the files and lines that its submitter has
 * reported.
 */
export function locatedError(m: SchedulerMachine, { culprit, exception }: TaskFailure): RemoteErrorInfo {
  const [error, ts] = [decodeError(exception), m.tasks.get(culprit)];
  const places = ts && submitterOf(m, ts)?.places;
  if (places === undefined) return error;
  const located = ({ stack, cause, ...rest }: RemoteErrorInfo): RemoteErrorInfo => ({
    ...rest,
    ...stack !== undefined && { stack: withPlaces(stack, (position) => places.get(position)) },
    ...cause !== undefined && { cause: located(cause) },
  });
  return located(error);
}

function submitterOf(m: SchedulerMachine, { submitter }: TaskState): ClientState | undefined {
  return submitter === null ? undefined : m.clients.get(submitter);
}

/** Fills {@linkcode ClientState.places}. */
export class SourcePositions implements Extension {
  /** The waiting requests by `ask`, each with the clients that it has asked. */
  readonly #waiting = new Map<number, readonly [clients: readonly ClientState[], readonly Position[]]>();

  readonly clientStream: ExtensionHandlers = {
    "positions-located": (m, cs, { places }) => {
      for (const [position, place] of places) {
        if (cs.places?.get(position) !== null) continue;
        if (place === null) cs.places.delete(position);
        else cs.places.set(position, place);
      }
      locateFailures(m, cs);
      this.#answerRequests(m);
    },
  };

  readonly requests: RequestHandlers = {
    locate_positions: (m, { positions }, ask) => {
      const clients = [...m.clients.values()].filter((cs) => m.features.jobs.of(cs)?.state === "running");
      for (const cs of clients) askClient(m, cs, positions);
      if (!isAwaited(clients, positions)) return placesOf(clients, positions);
      this.#waiting.set(ask, [clients, positions]);
      return wait(m, ask, ANSWER_SECONDS, () => {
        this.#waiting.delete(ask);
        return placesOf(clients, positions);
      });
    },
  };

  // hot: per task
  taskRan(m: SchedulerMachine, ts: TaskState, _ws: WorkerState, message: TaskFinished | TaskErred): void {
    if (message.op === "task-finished" || ts.state !== State.ERRED) return;
    const cs = submitterOf(m, ts);
    const stack: unknown = message.traceback_text;
    if (cs === undefined || typeof stack !== "string") return;
    askClient(m, cs, stack.split("\n").flatMap((frame) => positionOf(frame) ?? []));
    if (m.features.jobs.of(cs)?.failures.at(-1)?.key === ts.key) locateFailures(m, cs);
  }

  clientLeft(m: SchedulerMachine): void {
    this.#answerRequests(m);
  }

  #answerRequests(m: SchedulerMachine): void {
    for (const [ask, [clients, positions]] of this.#waiting) {
      if (isAwaited(clients, positions)) continue;
      this.#waiting.delete(ask);
      resumeRequest(m, ask, () => placesOf(clients, positions));
    }
  }
}

function askClient(m: SchedulerMachine, cs: ClientState, wanted: readonly Position[]): void {
  if (!cs.reportsReads || wanted.length === 0) return; // Python clients know neither message
  const places = cs.places ??= new Map();
  if (places.size > POSITIONS_MAX) places.clear();
  const positions = [...new Set(wanted)].filter((position) => !places.has(position)).slice(0, POSITIONS_MAX);
  for (const position of positions) places.set(position, null);
  if (positions.length > 0) m.outbox.sendToClient(cs, { op: "locate-positions", positions });
}

function isAwaited(clients: readonly ClientState[], positions: readonly Position[]): boolean {
  return clients.some((cs) => !cs.hasLeft && positions.some((position) => cs.places?.get(position) === null));
}

/** Returns the place of each position, from the first client that has one. */
function placesOf(clients: readonly ClientState[], positions: readonly Position[]): (string | null)[] {
  return positions.map((position) =>
    clients.map(({ places }) => places?.get(position)).find(Boolean) ?? null
  );
}

/** Writes the places into the failures of a client's job, whose record outlives the client. */
function locateFailures(m: SchedulerMachine, cs: ClientState): void {
  const [job, { places }] = [m.features.jobs.of(cs), cs];
  if (job === undefined || places === undefined) return;
  m.features.jobs.rewriteErrors(job, (error) => withPlaces(error, (position) => places.get(position)));
}
