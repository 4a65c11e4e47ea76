/**
 * Types and helpers for the operation tables. There is one table for each role that handles requests
 * (`scheduler_operations.ts`, `worker_operations.ts`, `nanny_operations.ts`), and one for each direction of a
 * stream (`protocol/messages/streams/client_to_scheduler.ts`,
 * `protocol/messages/streams/scheduler_to_client.ts`, `protocol/messages/streams/worker_to_scheduler.ts`,
 * `protocol/messages/streams/scheduler_to_worker.ts`). Both ends take their types and validation from these
 * tables; no other place lists operations.
 */

import { MessageError, type RawMessage } from "./field_validators.ts";
import { type ClientAccess, type Grant, grantText, includes } from "./access_grant.ts";
import type { Parts } from "./message_splitting.ts";

/** Peers that may use an operation, if `authorization` is configured. */
export interface Access {
  /** Access level that a client needs. Absent: no client may use it. */
  readonly client?: ClientAccess;
  /** Other roles that may use it. */
  readonly roles?: readonly Exclude<Grant["role"], "client">[];
  /**
   * Set if the operation runs code outside of tasks, or forwards any request in the scheduler's name. A
   * sandboxed task may not use it, even without `authorization`.
   */
  readonly leavesSandbox?: true;
}

/** Clients that may observe. */
export const OBSERVE: Access = { client: "observe" };
/** Clients that may submit tasks. */
export const SUBMIT: Access = { client: "submit" };
/** Clients that may administer the cluster. Also required for operations that are in no table. */
export const ADMINISTER: Access = { client: "administer" };
/** Only workers. */
export const WORKERS: Access = { roles: ["worker"] };
/** Only the scheduler. */
export const THE_SCHEDULER: Access = { roles: ["scheduler"] };
/** Only join tokens. */
export const TOKENS: Access = { roles: ["join"] };
/** All authorized peers, except join tokens. */
export const EVERYBODY: Access = { client: "observe", roles: ["scheduler", "worker"] };

/** Whether a peer with this grant has `access`. */
export function mayUse({ client, roles }: Access, grant: Grant): boolean {
  if (grant.role === "client") return client !== undefined && includes(grant.access, client);
  return roles !== undefined && roles.includes(grant.role);
}

/** Explains a refusal: the access that the certificate `name` has, and the access that is needed. */
export function whyDenied({ client, roles = [] }: Access, name: string, grant: Grant): string {
  const needed = roles.map((role) => grantText({ role, access: "submit" }));
  if (client !== undefined) needed.unshift(grantText({ role: "client", access: client }));
  return `${grant.role === "join" ? "" : 'by "authorization" '}the certificate "${name}" is ${
    grantText(grant)
  }, ` +
    `and this needs ${needed.join(", or ")}`;
}

/**
 * The kind of response that an operation has. It decides how a server bounds the memory of responses that are
 * queued for a slow peer:
 * - `small`: written immediately.
 * - `question`: may be large, and the handler only reads state. A large response is dropped, and the handler
 *   is called again once the request reaches the front of the queue.
 * - `large`: the handler is not called until the request reaches the front of the queue.
 * - `counted`: the handler writes the response itself, and accounts for the bytes.
 * - `parts`: the handler yields small messages, each written immediately.
 * - `stream`: no response; the comm becomes a stream.
 */
export type ResponseKind = "small" | "question" | "large" | "counted" | "parts" | "stream";

/**
 * A row of a table: how both ends parse a request and its reply, which peers may send it, and how a server
 * responds.
 */
export interface Operation<Request = unknown, Reply = unknown> {
  /** Name of the operation on the wire. */
  readonly op: string;
  /** Peers that may send the request. */
  readonly access: Access;
  /** Kind of response. */
  readonly answer: ResponseKind;
  /** Parses a request, at the server. Throws {@linkcode MessageError} if it is invalid. */
  request(message: RawMessage): Request;
  /** Parses the reply, at the caller. Throws {@linkcode MessageError} if it is invalid. */
  reply(value: unknown): Reply;
  /** Whether more messages follow this part of the response. Absent: the response is one message. */
  isPart?(reply: Reply): boolean;
  /** Whether the caller confirms this reply with {@linkcode CONFIRMATION}. Absent: never. */
  isConfirmed?(reply: Reply): boolean;
  /**
   * Returns a refusal in the form that the caller expects, in place of an error reply. `time`: seconds since
   * the epoch.
   */
  refusal?(text: string, time: number): unknown;
  /**
   * Whether the response may take long and matters only to the caller. If true, the server cancels the
   * handler when the connection closes, and the request does not count towards the limit of the caller's
   * connection pool. Default: false.
   */
  readonly mayWait?: boolean;
  /**
   * Whether the server responds within the request's `timeout` (seconds, or null for no limit). The
   * connection pool subtracts the time that the request waited for a connection. Default: false.
   */
  readonly isTimed?: boolean;
  /**
   * Whether the caller gives up on a peer that accepts the request but responds below a minimum rate.
   * Default: false.
   */
  readonly hasMinRate?: boolean;
  /** Whether the request is resent after a broken connection, if retries are configured. Default: false. */
  readonly isRetried?: boolean;
  /** Whether the connection is closed after the response. Default: false. */
  readonly closesConnection?: boolean;
}

/** The operation that ends one direction of any stream. */
export const STREAM_END = "close-stream";

/** Message with which a caller confirms a reply. */
export const CONFIRMATION = "OK";

/** Sent ahead of a slow response to show that the server is alive. Only between peers of this package. */
export const KEEP_ALIVE: Readonly<{ op: "keep-alive" }> = { op: "keep-alive" };

/** Whether a message is {@linkcode KEEP_ALIVE}. No real response has `op: "keep-alive"`. */
export function isKeepAlive(message: unknown): boolean {
  return typeof message === "object" && message !== null && "op" in message && message.op === KEEP_ALIVE.op;
}

/** An operation of Dask that this package does not implement. */
export interface UnimplementedOperation {
  /** Name of the operation on the wire. */
  readonly op: string;
  /** Peers that may send it; others get a permission error instead. */
  readonly access: Access;
  /** Marks the operation as unimplemented. */
  readonly isUnimplemented: true;
  /** A sentence that tells the caller what to do instead. Default: none. */
  readonly instead?: string | undefined;
  refusal?(text: string, time: number): unknown;
}

/** Table of the requests that a role handles, by name. */
export type OperationTable = Readonly<Record<string, Operation | UnimplementedOperation>>;

/** A row of a stream's table: a one-way message, which gets no response. */
export interface StreamOperation<Message = unknown> {
  /** Name of the operation on the wire. */
  readonly op: string;
  /** Peers that may send the message. */
  readonly access: Access;
  /** Parses the message, at the receiver. Throws {@linkcode MessageError} if it is invalid. */
  parse(message: RawMessage): Message;
  /**
   * Splits a message that has more than `size` tasks or keys; otherwise returns undefined. The receiver
   * splits before parsing, so that it can yield between parts. The sender splits if the message exceeds the
   * receiver's limits. Absent: the message is never large.
   */
  parts?(message: RawMessage, size?: number): Parts | undefined;
  /**
   * Returns a shortened version of a message that is too large to send; undefined if nothing can be omitted.
   */
  brief?(message: Message): Message | undefined;
  /**
   * Whether the message may be delayed by a few milliseconds to batch it with others, because nothing waits
   * for its effect. Default: false.
   */
  readonly mayLinger?: boolean;
}

/** Table of the messages in one direction of a stream, by name. */
export type StreamTable = Readonly<Record<string, StreamOperation | UnimplementedOperation>>;

/** A row of any table. */
type Row =
  | Omit<Operation, "op">
  | Omit<StreamOperation, "op">
  | Omit<UnimplementedOperation, "op">;

/** A table whose rows each have their name in `op`. */
export type Named<Rows> = { readonly [Op in keyof Rows]: Rows[Op] & { readonly op: Op } };

/** Names of the operations in a table that are implemented. */
export type ServedBy<Table> = {
  [Op in keyof Table]: Table[Op] extends { readonly isUnimplemented: true } ? never : Op;
}[keyof Table];

/** Type of an operation's request. */
export type RequestOf<Row> = Row extends { request(message: RawMessage): infer Request } ? Request : never;

/** Type of an operation's reply. */
export type ReplyOf<Row> = Row extends { reply(value: unknown): infer Reply } ? Reply : never;

/** Type of all messages in one direction of a stream. */
export type MessageOf<Table> = {
  [Op in keyof Table]: Table[Op] extends { parse(message: RawMessage): infer Message } ? Message : never;
}[keyof Table];

/** A request without the fields that the protocol adds. */
export type FieldsOf<Request> = RawMessage extends Request ? RawMessage : Omit<Request, "op" | "reply">;

/** Builds a table, copying the name of each row into its `op`. */
export function named<const Rows extends Readonly<Record<string, Row>>>(rows: Rows): Named<Rows> {
  const entries = Object.entries(rows).map(([op, row]) => [op, { op, ...row }]);
  return Object.fromEntries(entries) as Named<Rows>;
}

/**
 * Returns rows for unimplemented operations. Only administrators may send them.
 *
 * @param instead Advice on what to do instead, by operation.
 */
export function unimplemented<const Op extends string>(
  ops: readonly Op[],
  instead: { readonly [Name in NoInfer<Op>]?: string } = {},
): Readonly<Record<Op, Omit<UnimplementedOperation, "op">>> {
  const rows = ops.map((op) => [op, { access: ADMINISTER, isUnimplemented: true, instead: instead[op] }]);
  return Object.fromEntries(rows) as Record<Op, Omit<UnimplementedOperation, "op">>;
}

/** Whether an operation is unimplemented. */
export function isUnimplemented(
  row: Operation | StreamOperation | UnimplementedOperation,
): row is UnimplementedOperation {
  return "isUnimplemented" in row;
}

/**
 * Returns a parser of all messages in one direction of a stream.
 *
 * @param onUnknown Called for an unknown or unimplemented operation; it may throw.
 */
export function streamParser<Table extends StreamTable, Unknown>(
  table: Table,
  onUnknown: (op: string) => Unknown,
): (message: RawMessage) => MessageOf<Table> | Unknown {
  const rows = new Map<unknown, Partial<StreamOperation>>(Object.entries(table));
  return (message) => { // hot: per message
    const { op } = message as { readonly op?: unknown };
    const parse = rows.get(op)?.parse; // unimplemented operations have no parser
    return parse === undefined ? onUnknown(String(op)) : parse(message) as MessageOf<Table>;
  };
}

/** Returns a function that splits large messages in one direction of a stream. */
export function streamParts(table: StreamTable): (message: RawMessage) => Parts | undefined {
  const rows = new Map<unknown, Partial<StreamOperation>>(Object.entries(table));
  return (message) => rows.get(message["op"])?.parts?.(message); // hot: per message
}

/** A request without fields. */
export interface Plain<Op extends string> {
  /** Operation name. */
  readonly op: Op;
}

/** Returns a parser of requests without fields. */
export function plain<const Op extends string>(op: Op): () => Plain<Op> {
  return () => ({ op });
}

/** Parses messages that have no fields, or whose fields are not used. */
export function unchecked<Message>(message: RawMessage): Message {
  return message as unknown as Message;
}

/**
 * Returns a reply parser that throws unless `isReply` is true. `wanted` describes a valid reply in the error.
 */
export function expecting<Reply>(
  wanted: string,
  isReply: (value: unknown) => value is Reply,
): (value: unknown) => Reply {
  return (value) => {
    if (isReply(value)) return value;
    throw new MessageError(`the reply must be ${wanted}`);
  };
}

/**
 * Returns a parser of replies that have keys of tasks in them. `convert` returns undefined for an invalid
 * reply; `wanted` describes a valid one in errors.
 */
export function converted<Reply>(
  wanted: string,
  convert: (value: unknown) => Reply | undefined,
): (value: unknown) => Reply {
  return (value) => {
    const reply = convert(value);
    if (reply !== undefined) return reply;
    throw new MessageError(`the reply must be ${wanted}`);
  };
}

/** Parses replies without content. */
export function nothing(): null {
  return null;
}

/** Returns a row for tools that send an operation to any role and accept any response. */
export function untyped(op: string): Operation<RawMessage, unknown> {
  return { op, access: ADMINISTER, answer: "small", request: (message) => message, reply: (value) => value };
}
