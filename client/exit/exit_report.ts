/**
 * Fails the job of a program that exits with an error just after it has closed its client. That is how an
 * error ends a program with `await using`: the client is closed first, and never sees the error.
 *
 * A process that is exiting runs no more asynchronous code. So it starts a thread for the request, and blocks
 * until that is done.
 *
 * The thread loads slowly, so only an exit with an error waits for it. Revisit this if JavaScript lets a
 * disposer see the error that is being thrown.
 */

import { runtime } from "../../internal/js_runtime_compat.ts";
import { pipeContents } from "../../internal/user_files.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { mayLoadPackage, packageModule } from "../../runtime/modules/package_files.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import type { ExitReport } from "./thread.ts";

/** Milliseconds after a client's close during which an error exit counts for its job. */
const AFTER_CLOSE_MS = 5000;
/** Maximum milliseconds by which the report delays the exit. A thread starts slowly on a busy machine. */
const WAIT_MS = 15_000;

/** A client that has closed. */
export interface ClosedClient {
  readonly scheduler: Address;
  readonly client: ClientId;
  /** Its certificates; undefined without TLS. */
  readonly context: TlsContext | undefined;
}

/** The client that closed last, and when, by `performance.now()`. */
let last: { readonly closed: ClosedClient; readonly time: number } | undefined;
let isListening = false;

/**
 * Makes an error exit within the next seconds count for this client's job, instead of an earlier client's.
 */
export function reportErrorExit(closed: ClosedClient): void {
  last = { closed, time: performance.now() };
  if (!isListening) runtime.onExit(report);
  isListening = true;
}

function report(code: number): void {
  if (code === 0 || last === undefined || performance.now() - last.time > AFTER_CLOSE_MS) return;
  if (!mayLoadPackage() || !runtime.mayStartThreads()) return;
  const { scheduler, client, context } = last.closed;
  last = undefined;
  const done = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const security = { ...context && TlsContext.record(context) };
  const pipes = pipeContents(context?.files ?? []);
  const thread = runtime.startThread(packageModule("client/exit/thread.ts"), () => {});
  thread.send({ scheduler, client, code, security, pipes, done } satisfies ExitReport);
  Atomics.wait(done, 0, 0, WAIT_MS);
  thread.end();
}
