/** Requests that every server handles: schedulers, workers and nannies. */

import { isRecord, isString, listOf, type RawMessage } from "../types/field_validators.ts";
import type { ConnectionInfo } from "../monitoring/cluster_info.ts";
import { EVERYBODY, expecting, OBSERVE, plain } from "../types/operation_table.ts";

/** Any peer → any server: asks the server to send `data` back. */
export interface Echo {
  /** Operation name. */
  readonly op: "echo";
  /** Any value. */
  readonly data: unknown;
}

/** The `close` operation, which closes the connection. */
export const CLOSE = {
  access: EVERYBODY,
  answer: "small",
  request: plain("close"),
  reply: expecting("a string", isString),
  closesConnection: true,
} as const;

/** The `echo` operation, which returns its data. */
export const ECHO = {
  access: EVERYBODY,
  answer: "small",
  request: ({ data = null }: RawMessage): Echo => ({ op: "echo", data }),
  reply: (value: unknown): unknown => value,
} as const;

/** Not in Dask: the `links` operation, which lists a server's open connections. */
export const LINKS = {
  access: OBSERVE,
  answer: "question",
  request: plain("links"),
  reply: expecting("a list of connections", listOf((link): link is ConnectionInfo => isRecord(link))),
} as const;
