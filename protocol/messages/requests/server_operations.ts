/**
 * Requests to every role that answers requests.
 *
 * @module
 */

import { isRecord, isText, listOf, type RawMessage } from "../types/common.ts";
import type { LinkFacts } from "../types/facts.ts";
import { EVERYBODY, expecting, OBSERVE, plain } from "../types/operations.ts";

/** Any peer → any role: asks for the same data again. */
export interface Echo {
  /** Operation. */
  readonly op: "echo";
  /** Anything. */
  readonly data: unknown;
}

/** Ends the link. */
export const CLOSE = {
  access: EVERYBODY,
  answer: "small",
  request: plain("close"),
  reply: expecting("a text", isText),
  endsLink: true,
} as const;

/** Returns what it is given. */
export const ECHO = {
  access: EVERYBODY,
  answer: "small",
  request: ({ data = null }: RawMessage): Echo => ({ op: "echo", data }),
  reply: (value: unknown): unknown => value,
} as const;

/** Not in Dask: asks for the open links of a role. */
export const LINKS = {
  access: OBSERVE,
  answer: "question",
  request: plain("links"),
  reply: expecting("a list of links", listOf((link): link is LinkFacts => isRecord(link))),
} as const;
