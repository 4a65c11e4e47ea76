/**
 * The channel between a worker and the process of a job. The standard streams belong to the program and its
 * children, so the process connects to a port of its worker on loopback, twice: once for messages, and once
 * as a lifeline. It proves itself with tokens from its stdin, each valid for one connection.
 */

import type { JobLaunch } from "../../../protocol/messages/requests/detached_jobs.ts";
import type { TaskServices } from "../../../runtime/task_client_interface.ts";
import { IpcReader } from "../../executor/processes/ipc_framing.ts";

/** The address of the channel's listener. */
export const LOOPBACK = "127.0.0.1";

/** The specifier by which the process's main module imports the program. */
export const PROGRAM = "job:program";

/** The content of the process's stdin, as JSON. */
export interface Invitation {
  /** The port on {@linkcode LOOPBACK}. */
  readonly port: number;
  /** What to send first on each of the two connections. */
  readonly tokens: { readonly messages: string; readonly lifeline: string };
  /** Bytes of memory that the process may use; 0 for no limit. */
  readonly memoryBytes: number;
}

/**
 * The worker's first message. Its buffer is the program. All later messages belong to proxied connections.
 */
export type ProgramStart =
  & Pick<JobLaunch, "args" | "env">
  & Pick<TaskServices, "scheduler" | "clientSettings" | "sandbox">;

/** One end of the connection for messages. */
export class Channel extends IpcReader {
  readonly #connection: Deno.Conn;
  #written: Promise<void> = Promise.resolve();

  constructor(connection: Deno.TcpConn) {
    super(async (view) => {
      const count = await connection.read(view).catch(() => null); // a reset means that the peer has exited
      return count === null ? undefined : view.subarray(0, count);
    });
    connection.setNoDelay(true);
    this.#connection = connection;
  }

  /** Queues an encoded message. A failure is not reported here, because reading ends then. */
  send(pieces: readonly Uint8Array[]): void {
    this.#written = this.#written.then(async () => {
      for (const piece of pieces) {
        for (let at = 0; at < piece.length;) at += await this.#connection.write(piece.subarray(at));
      }
    }).catch(() => {});
  }
}
