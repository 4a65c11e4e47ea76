/**
 * Types for request handlers, derived from an operation table so that a missing handler or a wrong reply type
 * is a compile error.
 */

import type { Comm } from "../core/comm.ts";
import {
  isUnimplemented,
  type Operation,
  type OperationTable,
  type ReplyOf,
  type RequestOf,
  type ServedBy,
  type UnimplementedOperation,
} from "../../protocol/messages/types/operation_table.ts";
import type { Entries } from "../../protocol/framing/incremental_encoding.ts";

/** Returned by a handler that has written the reply itself. */
export const DONT_REPLY: unique symbol = Symbol("dont_reply");

/**
 * Returned by a handler that wrote its own reply and expected the peer to confirm it, but read the peer's
 * next request instead.
 */
export class ReadAhead {
  /** The next request, which the handler has already read. */
  readonly message: unknown;

  constructor(message: unknown) {
    this.message = message;
  }
}

/** Return type of the handler for the table entry `Row`. */
type AnswerOf<Row> = Row extends { readonly answer: "stream" } ? Promise<void>
  : Row extends { readonly answer: "parts" } ? AsyncIterable<ReplyOf<Row>>
  : Row extends { readonly answer: "question" } ? MaybeLater<ReplyOf<Row> | Entries>
  : Row extends { readonly answer: "counted" } ? MaybeLater<ReplyOf<Row> | typeof DONT_REPLY | ReadAhead>
  : Row extends { readonly answer: "large" } ? MaybeLater<ReplyOf<Row> | typeof DONT_REPLY>
  : MaybeLater<ReplyOf<Row>>;

type MaybeLater<T> = T | Promise<T>;

/**
 * Handles one operation, given the parsed request. A thrown error becomes an error reply.
 *
 * The handler of a stream serves the comm until the stream ends; then the server closes the comm. An error
 * that such a handler throws is sent as a refused registration, if the comm is still open.
 */
export type Handler<Row> = (request: RequestOf<Row>, comm: Comm, signal: AbortSignal) => AnswerOf<Row>;

/** A handler for each operation of a table that the role serves. */
export type Handlers<Table> = { readonly [Op in ServedBy<Table>]: Handler<Table[Op]> };

/** An operation with its handler. */
export interface ServedOperation {
  /** The entry in the operation table. */
  readonly operation: Operation;
  /** Handles a request. */
  handle(request: unknown, comm: Comm, signal: AbortSignal): unknown;
}

/** An operation of Dask that this package does not implement. */
export interface UnservedOperation {
  /** The entry in the operation table. */
  readonly operation: UnimplementedOperation;
  /** No handler. */
  readonly handle?: undefined;
}

/**
 * Pairs the operations of a table with their handlers. A server can combine several such lists, so that each
 * extension of a role can have its own table.
 */
export function serve<Table extends OperationTable>(
  table: Table,
  handlers: Handlers<Table>,
): (ServedOperation | UnservedOperation)[] {
  const byName: Readonly<Record<string, ServedOperation["handle"]>> = handlers;
  return Object.values<Operation | UnimplementedOperation>(table).map((operation) => {
    if (isUnimplemented(operation)) return { operation };
    const handle = byName[operation.op];
    if (handle === undefined) throw new TypeError(`Cannot serve "${operation.op}": it has no handler`);
    return { operation, handle };
  });
}
