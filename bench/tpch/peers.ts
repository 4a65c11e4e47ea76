/** Runs TPC-H on Dask DataFrame and on Daft, through `peer.py`. */

import { fileURLToPath } from "node:url";
import { type StartOptions, TestProcess } from "../../tests/support/processes.ts";
import { pythonEnvironment, pythonWithDask } from "../../tools/setup/python.ts";
import { makeCertificates, startCluster } from "../clusters.ts";
import { clusterOptions, type Session } from "./session.ts";

/** The packages of Daft's environment. The `.lock` file beside it pins their versions. */
const DAFT_REQUIREMENTS = new URL("requirements.txt", import.meta.url);

/**
 * Runs a command with no network but loopback. It is the first process of a namespace, so Ray's daemons end
 * with it.
 */
const ISOLATED = [
  ...["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"] as const,
  ...["sh", "-c", 'ip link set lo up && exec "$@"', "sh"],
] as const;

const NO_TELEMETRY = {
  DO_NOT_TRACK: "true",
  SCARF_NO_ANALYTICS: "true",
  DAFT_ANALYTICS_ENABLED: "0",
  RAY_USAGE_STATS_ENABLED: "0",
};

/** Starts a cluster of Python's Dask, and a client. */
export async function startDask(): Promise<Session> {
  await using stack = new AsyncDisposableStack();
  const python = await pythonWithDask();
  const certificates = stack.use(await makeCertificates());
  const cluster = stack.use(await startCluster({ kind: "python", python, ...clusterOptions(certificates) }));
  return startPeer({ command: [...cluster.clientCommand("tpch/peer.py"), "dask"] }, stack.move());
}

/** Starts Daft on a Ray node with two CPUs. Needs `unshare`, `ip`, and permission to create namespaces. */
export async function startDaft(): Promise<Session> {
  const python = await pythonEnvironment(DAFT_REQUIREMENTS, "daft");
  const stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const program = fileURLToPath(new URL("peer.py", import.meta.url));
  const env = { ...NO_TELEMETRY, DAFT_PROGRESS_BAR: "0" };
  return startPeer({ command: [...ISOLATED, python, program, folder, "daft"], env, cwd: folder }, stack);
}

function startPeer(options: StartOptions, stack: AsyncDisposableStack): Session {
  const peer = stack.use(new TestProcess({ ...options, name: "peer.py", stdin: "piped" }));
  let id = 0;
  return {
    async run(number, { floats: folder, scale }, signal) {
      await peer.write(`${JSON.stringify({ id: ++id, number, folder, scale })}\n`);
      const pattern = new RegExp(`^reply ${id}: (.*)\n`, "m");
      const [, line = ""] = await peer.line(pattern, { stream: "stdout", signal, deadline: 86_400 });
      const { error, seconds, rows } = JSON.parse(line);
      if (error !== undefined) throw new Error(error);
      return { wall: seconds, rows };
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
