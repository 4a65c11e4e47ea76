/** Ad hoc operations for test servers that belong to no role. */

import type { Comm } from "../../../comm/core/comm.ts";
import type { RawMessage } from "../../../protocol/messages/types/field_validators.ts";
import { type Operation, untyped } from "../../../protocol/messages/types/operation_table.ts";
import type { ServedOperation } from "../../../comm/rpc/handlers.ts";

/** Answers one operation, whose request is as it came. */
export type UntypedHandler = (request: RawMessage, comm: Comm, signal: AbortSignal) => unknown;

/**
 * Handlers by operation, each with a row that lets everything through.
 *
 * @param rows What is different in the rows of some.
 */
export function testOperations(
  handlers: Readonly<Record<string, UntypedHandler>>,
  rows: Readonly<Record<string, Partial<Operation>>> = {},
): ServedOperation[] {
  return Object.entries(handlers).map(([op, handler]) => ({
    operation: { ...untyped(op), ...rows[op] },
    handle: (request, comm, signal) => handler(request as RawMessage, comm, signal),
  }));
}
