/** Sends the requests of `dask job`, `tokens` and `revoke`, and words their errors for the terminal. */

import type { Comm } from "../../comm/core/comm.ts";
import { CommTimeoutError } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import { type CommandTarget, searchOf } from "./subcommand.ts";

/**
 * Connects to the scheduler.
 *
 * @param feature What the command is about, as a plural noun.
 * @throws {DistributedError} If it is Dask's Python scheduler.
 */
export async function reachOwnScheduler(target: CommandTarget, feature = "jobs"): Promise<Comm> {
  using search = searchOf(target);
  const comm = await search.reach();
  if (!isPython(comm.peerInfo)) return comm;
  comm.abort();
  throw new DistributedError(
    "PYTHON_SCHEDULER",
    `The scheduler at "${comm.peerAddress}" is Dask's own, which has no ${feature}: they need this package's scheduler`,
  );
}

/** Sends a request, and waits at most `timeoutMs` for the reply. */
export async function askOn<Request, Reply>(
  comm: Comm,
  operation: Operation<Request, Reply>,
  fields: FieldsOf<Request>,
  timeoutMs: number,
): Promise<Reply> {
  const silent = (ms: number) =>
    new CommTimeoutError(
      comm.peerAddress,
      `The scheduler at "${comm.peerAddress}" did not answer in ${ms / 1000} s`,
    );
  using deadline = new Deadline({ timeout: timeoutMs }, silent);
  try {
    return await call(comm, operation, fields, deadline.signal);
  } catch (error) {
    // These messages are complete sentences, to which the name of the operation adds nothing.
    const isRefusal = error instanceof RpcError &&
      ["KeyError", "PermissionError"].includes(error.remote.name);
    throw isRefusal ? new Error(error.remote.message, { cause: error }) : error;
  }
}

/** Connects to the scheduler, and sends one request. */
export async function askScheduler<Request, Reply>(
  target: CommandTarget,
  operation: Operation<Request, Reply>,
  fields: FieldsOf<Request>,
): Promise<Reply> {
  await using comm = await reachOwnScheduler(target);
  return await askOn(comm, operation, fields, target.timeoutMs);
}
