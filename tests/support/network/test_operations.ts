/** Ad hoc operations for test servers that belong to no role. */

import type { Comm } from "../../../comm/core/comm.ts";
import type { RawMessage } from "../../../protocol/messages/types/field_validators.ts";
import { type Operation, untyped } from "../../../protocol/messages/types/operation_table.ts";
import type { ServedOperation } from "../../../comm/rpc/handlers.ts";

/** Answers one operation. The request is not validated. */
export type UntypedHandler = (request: RawMessage, comm: Comm, signal: AbortSignal) => unknown;

/**
 * Returns operations that accept any request, for the handlers by name.
 *
 * @param rows Overrides of the table rows, by operation.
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
