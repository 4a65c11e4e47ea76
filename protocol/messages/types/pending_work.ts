/**
 * Not in Dask: the messages about pending work, which is what tasks and actor calls have started and not
 * awaited. Threads report it to their worker, workers to the scheduler, and the scheduler to the program. So
 * a closing client knows whether to wait, without asking anyone.
 */

import { checkName, isRecord, isString, type RawMessage, refuse } from "./field_validators.ts";
import type { ProgramId } from "./programs.ts";

/** Milliseconds for which a closing client, or a thread that must end, waits for pending work. */
export const PENDING_WORK_MS = 10_000;

/** Maximum length of a description, in characters. */
export const DESCRIPTION_MAX = 1000;

/**
 * The kinds of pending work, by rising importance. All are waited for, because a write may follow, but only
 * an unfinished write is an error. `answer` is the wait for the answer to a write that was sent.
 */
const KINDS = ["timer", "read", "answer", "write"] as const;

/** A kind of pending work. */
export type WorkKind = typeof KINDS[number];

/** One operation that is in progress after its task has ended. */
export interface PendingWork {
  readonly kind: WorkKind;
  /** Names the operation, its function and its task. */
  readonly description: string;
}

/** The pending work of one program, in a thread, on a worker or in the whole cluster. */
export interface ProgramWork {
  readonly program: ProgramId;
  /** The most important operation; null if there is none. It replaces the one of the previous message. */
  readonly pending: PendingWork | null;
  /** Describes a write that has failed or was cut off, and why; null if this message reports none. */
  readonly lost: string | null;
}

/** Worker → scheduler, and scheduler → client: a program's pending work has changed. */
export interface PendingWorkChanged extends ProgramWork {
  /** Operation name. */
  readonly op: "pending-work";
}

/** Returns the first of the most important operations; null if there is none. */
export function mostImportant(all: Iterable<PendingWork | null | undefined>): PendingWork | null {
  let found: PendingWork | null = null;
  for (const work of all) if (work && outranks(work.kind, found)) found = work;
  return found;
}

/** Whether work of this kind is more important than `other`. */
export function outranks(kind: WorkKind, other: PendingWork | null | undefined): boolean {
  return !other || KINDS.indexOf(kind) > KINDS.indexOf(other.kind);
}

/** Whether two reports say the same. */
export function isSameWork(a: PendingWork | null | undefined, b: PendingWork | null | undefined): boolean {
  return a?.kind === b?.kind && a?.description === b?.description;
}

/** Whether a value is a {@linkcode PendingWork}. */
export function isPendingWork(value: unknown): value is PendingWork {
  return isRecord(value) && KINDS.includes(value["kind"] as WorkKind) && isDescription(value["description"]);
}

function isDescription(value: unknown): value is string {
  return isString(value) && value.length <= 2 * DESCRIPTION_MAX; // a loss adds its reason
}

/** Parses a `pending-work` message. It may come from the process of a task, which can forge it. */
export function parsePendingWork(message: RawMessage): PendingWorkChanged {
  const { pending, lost } = message;
  if (pending !== null && !isPendingWork(pending)) refuse(message, "pending", "an operation or null");
  if (lost !== null && !isDescription(lost)) refuse(message, "lost", "a short text or null");
  return {
    op: "pending-work",
    program: checkName(message, "program") as ProgramId,
    pending: pending && { kind: pending.kind, description: pending.description },
    lost,
  };
}
