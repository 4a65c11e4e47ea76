/**
 * Emulates several machines with network latency between them, on one Linux host. Needs `unshare`, `nsenter`,
 * `ip`, and permission to create namespaces.
 */

import { TestProcess } from "../../tests/support/processes.ts";
import type { Machine } from "../clusters.ts";

/** Names of machines, as in `relay.py`. `firewalled` is a client whose packets to workers are dropped. */
type Name = "scheduler" | "worker-0" | "worker-1" | "client" | "firewalled";

/** Round-trip times in milliseconds. */
export interface Delays {
  /** Between a client and the cluster. */
  readonly client: number;
  /** Within the cluster. */
  readonly cluster: number;
}

/** An emulated network, which is shut down on disposal. */
export interface Network extends AsyncDisposable {
  /** Returns the machine with the given name. */
  machine(name: Name): Machine;
}

/** Creates the network namespaces, and starts the relay that forwards and delays their packets. */
export async function startNetwork(python: string, { client, cluster }: Delays): Promise<Network> {
  await using cleanup = new AsyncDisposableStack();
  const program = new URL("relay.py", import.meta.url).pathname;
  const command = [
    "unshare",
    "--user",
    "--map-root-user",
    python,
    program,
    `${client}`,
    `${cluster}`,
  ] as const;
  const relay = cleanup.use(new TestProcess({ command, name: "relay", stdin: "piped" }));
  const [line] = await relay.line(/^\{.*\}\n/m, { stream: "stdout" });
  const machines = JSON.parse(line) as Record<Name, { host: string; namespace: string }>;
  const enter = ["nsenter", `--target=${relay.pid}`, "--user", "--preserve-credentials"];
  const stack = cleanup.move();
  return {
    machine: (name) => ({
      host: machines[name].host,
      prefix: [...enter, `--net=${machines[name].namespace}`],
    }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
