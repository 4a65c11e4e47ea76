/**
 * Runs a scheduler and a worker with the command lines, variables and probes that Dask's Helm chart
 * (dask/helm-chart, June 2026) and Kubernetes operator (dask/dask-kubernetes) derive from a user's file. Only
 * the ports, the scheduler's host and the journal's folder are replaced.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { runToEnd, TestProcess } from "../processes.ts";
import { schedulerAddress } from "../clusters/role_processes.ts";

/** A stand-in for the container image. */
export interface Image {
  /** Path of its entry point. */
  readonly command: string;
  /** Its working directory. */
  readonly cwd: string;
  /** Its environment. */
  readonly env: Readonly<Record<string, string>>;
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: number | string };
}

interface Container {
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
}

interface ChartRole extends Omit<Container, "args"> {
  readonly extraArgs: readonly string[];
  readonly resources: { readonly limits: { readonly cpu: number; readonly memory: string } };
}

/** An address of this machine that a listener on 127.0.0.1 does not answer, like a pod's address. */
const POD = Deno.build.os === "linux" ? "127.0.0.2" : "127.0.0.1";

/** The scheduler listens where a test may. */
const HERE = ["--host=127.0.0.1", "--port=0"];

/** A running container. */
class Pod extends TestProcess {
  readonly #container: Container;

  constructor({ command, cwd, env }: Image, container: Container) {
    const own = Object.fromEntries(container.env.map(({ name, value }) => [name, value]));
    const args = container.args.map((word) =>
      word.replace(/\$\((\w+)\)/, (_, name) => own[name] ?? "").replace(/(0\.0\.0\.0):\d+$/, "$1:0")
    );
    super({ command: [command, ...args], cwd, env: { ...env, ...own } });
    this.#container = container;
  }

  /** Returns the body of a successful response from the dashboard's port; otherwise an empty string. */
  async ask(path: string, ...curlFlags: string[]): Promise<string> {
    const [, port] = await this.line(/dashboard at:\s+http:\/\/\S+:(\d+)\//);
    const url = `http://${POD}:${port}${path}`;
    return (await runToEnd({ command: ["curl", "-sf", "--noproxy", "*", ...curlFlags, url] })).stdout.trim();
  }

  /** Asserts that the container's probes succeed. */
  async probe(): Promise<void> {
    const { args, ports = [], livenessProbe, readinessProbe, startupProbe = livenessProbe } = this.#container;
    const probes = [[startupProbe, "ok"], [livenessProbe, "ok"], [readinessProbe, "ready"]] as const;
    for (const [{ httpGet }, answer] of probes) {
      assertEquals(
        args.findLast((word) => word.includes("dashboard-address"))?.split(":").at(-1),
        `${ports.find(({ name }) => name === httpGet.port)?.containerPort ?? httpGet.port}`,
      );
      assertEquals(await this.ask(httpGet.path), answer, this.stderr);
    }
  }
}

/** Runs the roles as the Helm chart does with these values. */
export async function runHelmChart(image: Image, values: string): Promise<void> {
  const { scheduler, worker } = parse(values) as Record<"scheduler" | "worker", ChartRole>;
  await using first = new Pod(image, {
    ...scheduler,
    args: ["dask-scheduler", ...HERE, "--dashboard-address=:8787", ...scheduler.extraArgs],
  });
  const [, address = ""] = await first.line(/Scheduler at:\s+tcp:\/\/(\S+)/);
  const { cpu, memory } = worker.resources.limits;
  await using second = new Pod(image, {
    ...worker,
    args: [
      ...["dask-worker", address, "--nthreads", `${cpu}`, "--memory-limit", memory],
      ...["--no-dashboard", "--dashboard-address", "8790", ...worker.extraArgs],
    ],
  });
  await second.line(/Registered to:.*dashboard at:|dashboard at:.*Registered to:/s);
  await Promise.all([first.probe(), second.probe()]);
  assertStringIncludes(await second.ask("/metrics"), "dask_worker_");
  assertStringIncludes(await first.ask("/status", "-H", "Host: dask-ui.example.com"), "<html");
}

/** Runs the roles as the operator does for this `DaskCluster`, and calls the HTTP API as it does. */
export async function runOperator(image: Image, manifest: string): Promise<void> {
  const { metadata, spec } = parse(manifest.split(/^---$/m).at(-1) ?? "") as {
    metadata: Record<"name" | "namespace", string>;
    spec: Record<"scheduler" | "worker", { spec: { containers: [Container] } }>;
  };
  const [[scheduler], [worker]] = [spec.scheduler.spec.containers, spec.worker.spec.containers];
  for (const { ports = [], startupProbe, livenessProbe, readinessProbe } of [scheduler, worker]) {
    for (const { httpGet: { port } } of [startupProbe ?? livenessProbe, livenessProbe, readinessProbe]) {
      assert(ports.some(({ name }) => name === port), `The operator's CRD needs a port's name, not ${port}`);
    }
  }
  const volume = await Deno.makeTempDir({ dir: image.cwd });
  const mounted = (word: string) => word.replace("=/journal", `=${volume}`);
  await using first = new Pod(image, {
    ...scheduler,
    args: scheduler.args.flatMap((word) => word === "--host=0.0.0.0" ? HERE : [mounted(word)]),
    env: scheduler.env.map(({ name, value }) => ({ name, value: mounted(value) })),
  });
  const address = await schedulerAddress(first);
  await Deno.stat(`${volume}/journal.db`);
  const added = [
    { name: "DASK_WORKER_NAME", value: "w-1" },
    { name: "DASK_SCHEDULER_ADDRESS", value: address },
  ];
  await using second = new Pod(image, { ...worker, env: [...worker.env, ...added] });
  await second.line(/Registered to:.*dashboard at:|dashboard at:.*Registered to:/s);
  await Promise.all([first.probe(), second.probe()]);

  const host = ["-H", `Host: ${metadata.name}-scheduler.${metadata.namespace}:8787`];
  assertEquals(await first.ask("/api/v1/check_idle", "-H", "Host: other.example"), "");
  assertStringIncludes(await first.ask("/api/v1/check_idle", ...host), '"idle_since":');
  assertEquals(await first.ask("/api/v1/adaptive_target", ...host), '{"workers":0}');
  const json = ["-H", "Content-Type: application/json", "--data", '{"n": 1}'];
  assertStringIncludes(await first.ask("/api/v1/retire_workers", ...host, ...json), '"name":"w-1"');
}
