/**
 * Makes rows of requests whose fields a function reads, for tables with many of them.
 *
 * @module
 */

import type { RawMessage } from "./common.ts";
import { type Access, SUBMIT } from "./operations.ts";

/**
 * Clients that may submit tasks, and Python's workers, whose tasks ask for semaphores and locks through them.
 * For all else a task has a client of its own, with the certificate of one.
 */
const TASKS: Access = { client: "submit", roles: ["worker"] };

/** A row whose request has these fields. */
interface RowOf<Op extends string, Fields extends object, Reply, Answer> {
  readonly access: Access;
  readonly answer: Answer;
  request(message: RawMessage): Readonly<Fields> & { readonly op: Op };
  reply(value: unknown): Reply;
}

/** Returns the row of a request with these fields, for clients that may submit tasks. */
export function row<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> {
  return { access: SUBMIT, answer: "small", request: (message) => ({ op, ...fields(message) }), reply };
}

/** Returns the row of a request that only reads, and whose answer may be large. */
export function question<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "question"> {
  return { ...row(op, fields, reply), answer: "question" };
}

/** Returns the row of a request whose answer may be long in coming. */
export function waiting<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> & { readonly mayWait: true } {
  return { ...row(op, fields, reply), mayWait: true };
}

/** Returns the row of a wait that the scheduler ends after the request's `timeout`. */
export function timed<const Op extends string, Fields extends { readonly timeout: number | null }, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> & { readonly mayWait: true; readonly isTimed: true } {
  return { ...waiting(op, fields, reply), isTimed: true };
}

/** Makes a request one for tasks, too. */
export function forTasks<Row extends { readonly access: Access }>(given: Row): Row {
  return { ...given, access: TASKS };
}
