/** Shorthands that build rows of an operation table from a function that parses the request's fields. */

import type { RawMessage } from "./field_validators.ts";
import { type Access, SUBMIT } from "./operation_table.ts";
import { type RequestId, requestIdOf } from "./journal.ts";

/**
 * Access for clients that may submit tasks, and for workers. Workers need it because Python tasks acquire
 * semaphores and locks through their worker. For all other requests, a task uses its own client, which has a
 * client certificate.
 */
const TASKS: Access = { client: "submit", roles: ["worker"] };

/** An operation-table entry for a request that has `Fields`. */
export interface RowOf<Op extends string, Fields extends object, Reply, Answer> {
  readonly access: Access;
  readonly answer: Answer;
  request(message: RawMessage): Readonly<Fields> & { readonly op: Op; readonly request_id?: RequestId };
  reply(value: unknown): Reply;
}

/** Returns the operation-table entry for a request that clients with submit access may send. */
export function row<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> {
  const request = (message: RawMessage) => ({ op, ...fields(message), ...requestIdOf(message) });
  return { access: SUBMIT, answer: "small", request, reply };
}

/** Returns the operation-table entry for a read-only request that may have a large response. */
export function question<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "question"> {
  return { ...row(op, fields, reply), answer: "question" };
}

/** Returns the operation-table entry for a request that may take a long time to answer. */
export function waiting<const Op extends string, Fields extends object, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> & { readonly mayWait: true } {
  return { ...row(op, fields, reply), mayWait: true };
}

/** Returns the operation-table entry for a blocking request that the scheduler ends after its `timeout`. */
export function timed<const Op extends string, Fields extends { readonly timeout: number | null }, Reply>(
  op: Op,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
): RowOf<Op, Fields, Reply, "small"> & { readonly mayWait: true; readonly isTimed: true } {
  return { ...waiting(op, fields, reply), isTimed: true };
}

/** Also allows workers to send a request, on behalf of their tasks. */
export function forTasks<Row extends { readonly access: Access }>(given: Row): Row {
  return { ...given, access: TASKS };
}
