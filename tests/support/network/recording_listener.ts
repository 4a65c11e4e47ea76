/** A comm listener that reports the outcome of each incoming connection. */

import { assertEquals } from "@std/assert";
import type { Comm } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import { listen, type ListenOptions } from "../../../comm/core/listen.ts";
import type { Listener } from "../../../comm/core/comm.ts";
import { SCHEMES, sidesOf } from "./comm_pair.ts";

/** A listener that records the connections that it accepts and refuses. */
export interface RecordingListener extends AsyncDisposable {
  /** Where it listens. */
  readonly address: string;
  /** The listener itself. */
  readonly listener: Listener;
  /** The accepted connections. */
  readonly comms: readonly Comm[];
  /** The reasons of the refusals. */
  readonly refusals: readonly string[];
  /** Waits until `count` connections were refused. */
  refused(count: number): Promise<void>;
  /** Fails unless a good peer gets through. */
  stillServes(): Promise<void>;
}

/** Listens with `options`. */
export async function recordingListener(
  scheme: "tcp" | "tls",
  options: Partial<ListenOptions> = {},
): Promise<RecordingListener> {
  const { server, client } = await sidesOf(scheme);
  const comms: Comm[] = [];
  const refusals: string[] = [];
  let wake = Promise.withResolvers<void>();
  const happened = () => {
    wake.resolve();
    wake = Promise.withResolvers();
  };
  const listener = await listen(SCHEMES[scheme], {
    ...server,
    ...options,
    onComm: (comm) => {
      comms.push(comm);
      happened();
    },
    onRefused: (reason) => {
      refusals.push(reason instanceof Error ? reason.message : String(reason));
      happened();
    },
  });
  return {
    address: listener.contactAddress,
    listener,
    comms,
    refusals,
    async refused(count: number): Promise<void> {
      while (refusals.length < count) await wake.promise;
    },
    async stillServes(): Promise<void> {
      const before = comms.length;
      const comm = await connect(listener.contactAddress, client);
      while (comms.length === before) await wake.promise;
      await comm.write("hello");
      assertEquals(await comms.at(-1)?.read(), "hello");
      comm.abort();
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const comm of comms) comm.abort();
      await listener.close();
      await Promise.all(comms.map((comm) => comm.close()));
    },
  };
}
