/** The files of docs/deploy/: their commands run as written, from a registry and an empty cache. */

import { assert, assertEquals } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { rm } from "node:fs/promises";
import { from, readCsv, readJson, readNdjson, readParquet, readText } from "../../bag.ts";
import { Client } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";
import { type Image, runHelmChart, runOperator } from "../support/python/dask_launchers.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";
import { checkoutPackages } from "../../tools/release/jsr_package.ts";
import { startRegistry } from "../support/servers/jsr_registry.ts";
import { HAS_S3_SERVER, S3_CREDENTIALS, startS3Server } from "../support/servers/s3_server.ts";
import { readManifest } from "../../tools/common/package.ts";

const folder = new URL("../../docs/deploy/", import.meta.url);
const read = (path: string) => Deno.readTextFile(new URL(path, folder));
const FILES = [
  "systemd/dask-scheduler.service",
  "systemd/dask-worker.service",
  "container/Containerfile",
  "container/dask",
  "kubernetes/dask.yaml",
  "kubernetes/helm-values.yaml",
  "kubernetes/operator-cluster.yaml",
];
/** Listens where a test may. */
const HERE = ["--host", "127.0.0.1", "--port", "0"];
/** Listens where an earlier scheduler did. */
const sameAddress = (address: string) => ["--host", "127.0.0.1", "--port", new URL(address).port];

Deno.test("docs/deploy/ refers to the version of this checkout", async () => {
  const { version } = await readManifest();
  for (const path of FILES) {
    const named = [
      ...(await read(path)).matchAll(/@dask\/distributed@([\d.]+\d)|dask(?::|, tag: )([\d.]+\d)/g),
    ];
    assert(named.length > 0, path);
    for (const [, one, other] of named) assertEquals(one ?? other, version, path);
  }
});

/** A fresh cache of Deno, filled from a registry with this checkout. */
class Machine implements AsyncDisposable {
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  readonly #stack: AsyncDisposableStack;

  private constructor(cwd: string, url: string, stack: AsyncDisposableStack) {
    this.cwd = cwd;
    this.env = { JSR_URL: url, DENO_DIR: `${cwd}/cache`, DENO_NO_UPDATE_CHECK: "1" };
    this.#stack = stack;
  }

  /** @param createdAt When the packages were published. Default: long ago. */
  static async start(createdAt = new Date(0)): Promise<Machine> {
    const stack = new AsyncDisposableStack();
    const cwd = await Deno.makeTempDir({ prefix: "dask-deploy-" });
    stack.defer(() => Deno.remove(cwd, { recursive: true }));
    const registry = stack.use(
      await startRegistry((await checkoutPackages()).map((one) => ({ ...one, createdAt }))),
    );
    return new Machine(cwd, registry.url, stack);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

/** Settings of a unit by name; a name can stand several times. */
function settingsOf(unit: string): (name: string) => string[] {
  const lines = unit.replaceAll(/\\\n\s*/g, " ").split("\n");
  return (name) => lines.flatMap((line) => line.startsWith(`${name}=`) ? [line.slice(name.length + 1)] : []);
}

Deno.test("the units of docs/deploy/systemd/ start a cluster whose scheduler can be restarted", async () => {
  await using machine = await Machine.start();
  const credentials = `${machine.cwd}/certs`;
  await runToEnd({
    command: [
      Deno.execPath(),
      "run",
      "-A",
      new URL("../../dask.ts", import.meta.url).href,
      "certs",
      credentials,
    ],
  });
  const start = async (name: string, ...more: string[]): Promise<TestProcess> => {
    const setting = settingsOf(await read(`systemd/${name}.service`));
    const given = setting("LoadCredential").map((one) => one.split(":")[0]);
    for (const file of given) await Deno.stat(`${credentials}/${file}`);
    const [line = ""] = setting("ExecStart");
    const [program, ...args] = line
      .replaceAll("${CREDENTIALS_DIRECTORY}", credentials)
      .replaceAll("/var/cache/dask-worker", machine.cwd)
      .replaceAll("/var/lib/", `${machine.cwd}/`)
      .split(/\s+/);
    // With DynamicUser, systemd makes the state directory a link.
    for (const state of setting("StateDirectory")) {
      await Deno.mkdir(`${machine.cwd}/private/${state}`, { recursive: true });
      await rm(`${machine.cwd}/${state}`, { force: true });
      await Deno.symlink(`private/${state}`, `${machine.cwd}/${state}`);
    }
    assertEquals(program, "/usr/local/bin/deno");
    return new TestProcess({ command: [Deno.execPath(), ...args, ...more], ...machine, name });
  };
  await using first = await start("dask-scheduler", ...HERE);
  const [, scheduler = ""] = await first.line(/Scheduler at:\s+(tls:\S+)/, { deadline: 120 });
  await using second = await start("dask-worker", scheduler);
  await second.line(/Registered to:\s+tls:/, { deadline: 120 });
  const stop = async (role: TestProcess) => {
    role.kill("SIGTERM");
    assertEquals((await role.ended).code, 0, role.stderr);
  };
  await stop(first);
  await using restarted = await start("dask-scheduler", ...sameAddress(scheduler));
  await second.line(/Rejoined the scheduler/, { deadline: 120 });
  await stop(second);
  await stop(restarted);
});

/** Whether a program is on this machine. */
function hasProgram(name: string, ...args: string[]): boolean {
  try {
    return new Deno.Command(name, { args, stdout: "null", stderr: "null" }).outputSync().success;
  } catch {
    return false;
  }
}

Deno.test({
  name: "systemd-analyze accepts the units of docs/deploy/systemd/ (where it is installed)",
  ignore: !hasProgram("systemd-analyze", "--version"),
  fn: async () => {
    const copies = await Deno.makeTempDir({ prefix: "dask-units-" });
    try {
      const units = ["dask-scheduler.service", "dask-worker.service"];
      for (const unit of units) {
        const text = (await read(`systemd/${unit}`)).replace("/usr/local/bin/deno", Deno.execPath());
        await Deno.writeTextFile(`${copies}/${unit}`, text);
      }
      const { code, stdout, stderr } = await runToEnd({
        command: ["systemd-analyze", "verify", "--man=no", ...units.map((unit) => `${copies}/${unit}`)],
      });
      const ours = `${stdout}${stderr}`.split("\n").filter((line) => line.includes("dask-"));
      assertEquals([code, ours], [0, []]);
    } finally {
      await Deno.remove(copies, { recursive: true });
    }
  },
});

/** A probe by HTTP. */
interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: "HTTP" | "HTTPS" };
}

/** The parts of a container that are read. */
interface Container {
  readonly name: string;
  readonly args: readonly string[];
  readonly env?: readonly { readonly name: string; readonly value?: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe: Probe;
  readonly readinessProbe: Probe;
  readonly livenessProbe: Probe;
}

interface Pod {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly containers: readonly [Container];
    readonly volumes: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string };
      readonly persistentVolumeClaim?: { readonly claimName: string };
    }[];
  };
}

/** The parts of each kind of object that are read. */
interface Specs {
  Service: { ports: { port: number; targetPort: string }[] };
  StatefulSet: { template: Pod };
  Deployment: { replicas?: number; template: Pod };
  PodDisruptionBudget: { maxUnavailable: number; selector: { matchLabels: Record<string, string> } };
  PersistentVolumeClaim: { accessModes: string[] };
  TriggerAuthentication: { secretTargetRef: [{ name: string; key: string }] };
  ScaledObject: {
    scaleTargetRef: { name: string };
    minReplicaCount: number;
    advanced: {
      horizontalPodAutoscalerConfig: {
        behavior: { scaleDown: { policies: { type: string; value: number }[] } };
      };
    };
    triggers: [{ metadata: { url: string; valueLocation: string } }];
  };
}

/** The objects of a kustomization by kind. */
type Objects = { [Kind in keyof Specs]: { metadata: { name: string }; spec: Specs[Kind] } };

interface Kustomization {
  readonly resources: readonly string[];
  readonly components?: readonly string[];
  readonly patches?: readonly { readonly target: { readonly kind: string }; readonly patch: string }[];
}

/**
 * Builds a folder as `kubectl kustomize` does, for the features that it uses: one object of each kind, and
 * JSON patches that append to a list or remove a field.
 */
async function kustomize(path = "kubernetes", objects: Record<string, object> = {}): Promise<Objects> {
  const { resources, components = [], patches = [] } = parse(
    await read(`${path}/kustomization.yaml`),
  ) as Kustomization;
  for (const file of resources) {
    for (const text of (await read(`${path}/${file}`)).split(/^---$/m)) {
      const object = parse(text) as { kind: string };
      objects[object.kind] = object;
    }
  }
  for (const component of components) await kustomize(`${path}/${component}`, objects);
  for (const { target, patch } of patches) {
    for (const { op, path, value } of parse(patch) as { op: string; path: string; value?: unknown }[]) {
      const steps = path.split("/").slice(1);
      const last = steps.pop() ?? "";
      const parent = steps.reduce((object, step) => Reflect.get(object, step), objects[target.kind] ?? {});
      if (op === "add" && last === "-") (parent as unknown[]).push(value);
      else assert(op === "remove" && last in parent && Reflect.deleteProperty(parent, last), path);
    }
  }
  return objects as Objects;
}

Deno.test("docs/deploy/kubernetes/ removes one worker at a time, in a drain and when it scales in", async () => {
  const { Deployment: workers, PodDisruptionBudget: budget, ScaledObject: scaler } = await kustomize();
  assertEquals(budget.spec, {
    maxUnavailable: 1,
    selector: { matchLabels: workers.spec.template.metadata.labels },
  });
  const { scaleTargetRef, minReplicaCount, advanced } = scaler.spec;
  const { policies } = advanced.horizontalPodAutoscalerConfig.behavior.scaleDown;
  assertEquals(scaleTargetRef.name, workers.metadata.name);
  assertEquals(policies.map(({ type, value }) => [type, value]), [["Pods", 1]]);
  assert(minReplicaCount > 0, "KEDA ignores the policy when it scales to zero");
  assertEquals(workers.spec.replicas, undefined, "Each apply would reset the number of workers");
});

Deno.test({
  name: "the image of docs/deploy/container/, built on the day of its release",
  ignore: Deno.build.os === "windows",
  fn: async (t) => {
    await using machine = await Machine.start(new Date());
    // The image: its command, and the cache that it is built with.
    const bin = `${machine.cwd}/bin`;
    await Deno.mkdir(bin);
    await Deno.symlink(Deno.execPath(), `${bin}/deno`);
    await Deno.copyFile(new URL("container/dask", folder), `${bin}/dask`);
    await Deno.chmod(`${bin}/dask`, 0o755);
    const env = { ...machine.env, PATH: `${bin}:${Deno.env.get("PATH") ?? ""}` };
    const [, caching = ""] = /^RUN (deno cache .*?)&& chmod/ms.exec(await read("container/Containerfile")) ??
      [];
    const cached = await runToEnd({
      command: ["sh", "-ec", caching.replaceAll("\\\n", " ")],
      cwd: machine.cwd,
      env,
    });
    assertEquals(cached.code, 0, cached.stderr);

    const helmValues = await read("kubernetes/helm-values.yaml");
    const daskCluster = await read("kubernetes/operator-cluster.yaml");
    const image = { command: `${bin}/dask`, cwd: machine.cwd, env };
    await t.step(
      "runs the containers of the kustomization, which pass their probes",
      () => runManifests(image),
    );
    await t.step({
      name: "runs Bags with every format, compression and S3, without a download",
      ignore: !HAS_S3_SERVER,
      fn: () => runBags(image),
    });
    await t.step("runs under Dask's Helm chart", () => runHelmChart(image, helmValues));
    await t.step("runs under Dask's Kubernetes operator", () => runOperator(image, daskCluster));
  },
});

async function runManifests({ command, cwd, env }: Image): Promise<void> {
  await using certificates = await Certificates.make();
  const objects = await kustomize();
  const [schedulerPod, workerPod] = [objects.StatefulSet.spec.template, objects.Deployment.spec.template];
  const [[scheduler], [worker]] = [schedulerPod.spec.containers, workerPod.spec.containers];
  const [spill, data] = [await Deno.makeTempDir({ dir: cwd }), await Deno.makeTempDir({ dir: cwd })];
  const [secret] = objects.TriggerAuthentication.spec.secretTargetRef;
  const token = crypto.randomUUID();
  await Deno.writeTextFile(`${cwd}/${secret.key}`, token);
  const claim = objects.PersistentVolumeClaim;
  assertEquals(claim.spec.accessModes, ["ReadWriteMany"]);
  const places: [string, string][] = [
    ["/tls/", `${certificates.folder}/`],
    ["=/spill", `=${spill}`],
    [`,${mountPathOf(workerPod, claim.metadata.name)}`, `,${data}`],
    [`=${mountPathOf(schedulerPod, secret.name)}/`, `=${cwd}/`],
    ["=/journal", `=${await Deno.makeTempDir({ dir: cwd })}`],
    ["$(POD_NAME)", "worker-1"],
    ["$(CPUS)", "1"],
    ["$(MEMORY)", "4294967296"],
    ["--probe-address=:8080", "--probe-address=127.0.0.1:0"],
  ];
  const here = (word: string) => places.reduce((text, [from, to]) => text.replaceAll(from, to), word);
  const run = ({ name, args, env: own = [] }: Container, ...more: string[]) => {
    const variables = Object.fromEntries(own.map(({ name, value = "" }) => [name, here(value)]));
    return new TestProcess({
      command: [command, ...args.map(here), ...more],
      cwd,
      env: { ...env, ...variables },
      name,
    });
  };
  /** Returns the answers to the probes as the kubelet asks, which does not look at certificates. */
  const probe = async (container: Container, role: TestProcess) => {
    const [, real = ""] = await role.line(/health at:\s+https:\/\/127\.0\.0\.1:(\d+)\//, { deadline: 120 });
    const { startupProbe, readinessProbe, livenessProbe } = container;
    const answers: string[] = [];
    for (const { httpGet: { path, port, scheme } } of [startupProbe, readinessProbe, livenessProbe]) {
      const number = container.ports.find(({ name }) => name === port)?.containerPort;
      assert(container.args.includes(`--probe-address=:${number}`), `Nobody listens at port ${port}`);
      const url = `${scheme.toLowerCase()}://127.0.0.1:${real}${path}`;
      answers.push((await runToEnd({ command: ["curl", "-skf", url] })).stdout.trim());
    }
    return answers;
  };

  await using first = run(scheduler, ...HERE);
  const [, address = ""] = await first.line(/Scheduler at:\s+(tls:\S+)/, { deadline: 120 });
  places.push(
    ["tls://127.0.0.1:8786", address],
    ["tls://dask-scheduler:8786", address],
    ["port=8788", "port=0"],
  );
  assertEquals(await probe(scheduler, first), ["ok", "ready", "ok"]);

  /** Returns the metric as KEDA reads it, through the service. */
  const desiredWorkers = async () => {
    const [{ metadata: { url, valueLocation } }] = objects.ScaledObject.spec.triggers;
    const { host, hostname, port } = new URL(url);
    assertEquals(hostname.split(".")[0], objects.Service.metadata.name);
    const target = objects.Service.spec.ports.find((one) => `${one.port}` === port)?.targetPort;
    assertEquals(target, scheduler.livenessProbe.httpGet.port);
    const [, real = ""] = await first.line(/health at:\s+https:\/\/([^/]+)/);
    const headers = ["-H", `Host: ${host}`, "-H", `Authorization: Bearer ${token}`];
    const { stdout } = await runToEnd({ command: ["curl", "-skf", ...headers, url.replace(host, real)] });
    return new RegExp(`^${valueLocation} (.*)$`, "m").exec(stdout)?.[1];
  };

  await using second = run(worker);
  await second.line(/Registered to:\s+tls:/, { deadline: 120 });
  assertEquals(await probe(worker, second), ["ok", "ready", "ok"]);
  {
    await using client = await Client.connect(address, { security: certificates.security });
    await from(client, ["Oslo"]).writeText(`${data}/out`);
    assertEquals(await readText(client, `${data}/out`).toArray(), ["Oslo"]);
    await using _held = await client.scatter(1);
    assertEquals(await desiredWorkers(), "1");
  }

  first.kill("SIGTERM");
  assertEquals((await first.ended).code, 0, first.stderr);
  const [, seconds] = await second.line(/waiting for it for (\S+) s/, { deadline: 120 });
  assertEquals(seconds, "300");
  assertEquals(await probe(worker, second), ["ok", "", "ok"], "A waiting worker is alive, but not ready");
  await using restarted = run(scheduler, ...sameAddress(address));
  await second.line(/Rejoined the scheduler/, { deadline: 120 });
  assertEquals(await probe(scheduler, restarted), ["ok", "ready", "ok"]);
  assertEquals(await probe(worker, second), ["ok", "ready", "ok"]);

  second.kill("SIGTERM");
  assertEquals((await second.ended).code, 0, second.stderr);
  assertEquals(await probe(worker, second), ["", "", ""], "The probes find a worker that has ended");
}

/** Returns where a pod's container has the secret or claim with this name. */
function mountPathOf({ spec: { containers: [container], volumes } }: Pod, source: string): string {
  const volume = volumes.find((one) =>
    source === (one.secret?.secretName ?? one.persistentVolumeClaim?.claimName)
  );
  const mount = container.volumeMounts.find(({ name }) => name === volume?.name);
  assert(mount !== undefined, `${container.name} does not mount ${source}`);
  return mount.mountPath;
}

async function runBags({ command, cwd, env }: Image): Promise<void> {
  const data = await Deno.makeTempDir({ dir: cwd });
  await Deno.mkdir(`${data}/bucket`);
  await using s3 = await startS3Server(data);
  await using scheduler = new TestProcess({
    command: [command, "scheduler", "--protocol=tcp", ...HERE],
    cwd,
    env,
  });
  const address = await schedulerAddress(scheduler);
  const [{ env: variables = [] }] = (await kustomize()).Deployment.spec.template.spec.containers;
  const flags = variables.find(({ name }) => name === "DENO_FLAGS")?.value ?? "";
  const DENO_FLAGS = flags.replace(",/data", `,${data}`);
  await using worker = new TestProcess({
    command: [command, "worker", address, "--nthreads=1"],
    cwd,
    env: { ...env, ...S3_CREDENTIALS, AWS_ENDPOINT_URL: s3.endpoint, DENO_FLAGS },
  });
  await worker.line(/Registered to:/, { deadline: 120 });
  await using client = await Client.connect(address);

  const rows = [{ city: "Oslo" }];
  await Deno.writeTextFile(`${data}/in.json`, JSON.stringify(rows));
  await readJson(client, `${data}/in.json`).writeNdjson(`${data}/ndjson`, { compression: "gzip" });
  await readNdjson<{ city: string }>(client, `${data}/ndjson`).writeCsv(`${data}/csv`, {
    compression: "zstd",
  });
  await readCsv(client, `${data}/csv`).writeParquet("s3://bucket/parquet");
  assertEquals(await readParquet(client, "s3://bucket/parquet").toArray(), rows);
  await from(client, ["Oslo"]).writeText(`${data}/out.txt`, { singleFile: true });
  assertEquals(await readText(client, `${data}/out.txt`).toArray(), ["Oslo"]);
}
