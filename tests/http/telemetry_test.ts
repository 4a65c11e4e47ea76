/** OpenTelemetry: what real processes of all roles export to a receiver. */

import { assertEquals, assertMatch } from "@std/assert";
import { Client } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { OtlpReceiver, type ReceivedSpan } from "../support/servers/otlp.ts";
import { programCommand, startRole, TestProcess } from "../support/processes.ts";

/** A scheduler and a worker that export to `otlp`. Returns the scheduler's address. */
async function startCluster(
  stack: AsyncDisposableStack,
  otlp: OtlpReceiver,
  certificates: Certificates,
  flags: readonly string[] = [],
  permissions: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const place = ["--host", "127.0.0.1", "--port", "0"];
  const scheduler = stack.use(
    startRole("scheduler.ts", [...place, ...certificates.flags("scheduler")], [], {
      ...otlp.env("scheduler"),
      ...env,
    }),
  );
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/);
  const own = [address, "--no-nanny", "--nthreads", "1", ...certificates.flags("worker"), ...flags];
  const worker = stack.use(startRole("worker.ts", own, permissions, { ...otlp.env("worker"), ...env }));
  await worker.line(/Registered to:/);
  return address;
}

/** Runs `body`, which has a `client` and a `tracer`, in a process that exports to `otlp`. */
async function runProgram(
  otlp: OtlpReceiver,
  address: string,
  { folder }: Certificates,
  body: string,
): Promise<void> {
  const mod = new URL("../../mod.ts", import.meta.url).href;
  const security = {
    tlsCaFile: `${folder}/ca.pem`,
    tlsClientCert: `${folder}/client.pem`,
    tlsClientKey: `${folder}/client.key`,
  };
  const program = `
    import { Client } from ${JSON.stringify(mod)};
    const tracer = Deno.telemetry.tracerProvider.getTracer("program");
    await using client = await Client.connect("${address}", { security: ${JSON.stringify(security)} });
    ${body}
  `;
  await using running = new TestProcess({
    command: programCommand(program, "--allow-net", "--allow-read"),
    env: otlp.env("program"),
  });
  const { code } = await running.ended;
  assertEquals(code, 0, running.stderr);
}

/** The spans from the one at the top down to this one. */
function pathTo(spans: readonly ReceivedSpan[], span: ReceivedSpan): string[] {
  const above = spans.find(({ spanId }) => spanId === span.parentSpanId);
  return [...above === undefined ? [] : pathTo(spans, above), `${span.service}: ${span.name}`];
}

const TASK = `
  const task = async (x) => {
    const tracer = Deno.telemetry.tracerProvider.getTracer("task");
    console.warn("half way");
    return await tracer.startActiveSpan("own step", async (span) => {
      await Promise.resolve();
      span.end();
      return x + 1;
    });
  };
  await tracer.startActiveSpan("report", async (span) => {
    const first = client.with({ key: "first" }).submit(task, 1);
    if (await client.with({ key: "second" }).submit(task, first).result() !== 3) throw new Error("wrong");
    span.end();
  });
`;

for (const executor of ["threads", "processes"]) {
  Deno.test(`A trace connects the client program to the tasks' own spans, in ${executor}`, async () => {
    await using stack = new AsyncDisposableStack();
    const otlp = stack.use(new OtlpReceiver());
    const certificates = stack.use(await Certificates.make());
    const permissions = executor === "processes" ? ["--allow-run"] : [];
    const address = await startCluster(stack, otlp, certificates, ["--executor", executor], permissions);
    await runProgram(otlp, address, certificates, TASK);
    const path = await otlp.find(() => {
      const run = otlp.spans.find(({ name }) => name === "run second");
      const own = otlp.spans.find(({ parentSpanId }) => parentSpanId === run?.spanId);
      const found = own === undefined ? [] : pathTo(otlp.spans, own);
      return found.length === 6 ? found : undefined;
    });
    assertEquals(path, [
      "program: report",
      "program: submit task",
      "scheduler: schedule second",
      "worker: second",
      "worker: run second",
      "worker: own step",
    ]);
    // Its input is in the same trace, and what a task writes is a log line of the task.
    const { spanId, traceId } = await otlp.span("first");
    assertEquals(traceId, (await otlp.span("report")).traceId);
    const line = await otlp.find(() => otlp.logs.find((log) => log.spanId === spanId));
    assertEquals([line.service, line.severity], ["worker", "WARN"]);
    assertMatch(line.text, /distributed\.worker\.task - WARNING - first \(attempt 1\): half way$/m);
  });
}

Deno.test("A task's own spans are not recorded if the client's trace is not sampled", async () => {
  await using stack = new AsyncDisposableStack();
  const otlp = stack.use(new OtlpReceiver());
  const certificates = stack.use(await Certificates.make());
  const sampler = { OTEL_TRACES_SAMPLER: "parentbased_always_on" };
  const address = await startCluster(stack, otlp, certificates, [], [], sampler);
  const client = stack.use(await Client.connect(address, { security: certificates.security }));
  const task = async (name: string) => {
    await Promise.resolve();
    Reflect.get(Deno.telemetry.tracerProvider, "getTracer")("task").startSpan(name).end();
  };
  for (const [name, flags] of [["dropped", "00"], ["kept", "01"]] as const) {
    const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-${flags}`;
    await client.with({ annotations: { traceparent } }).submit(task, name).result();
  }
  await otlp.span("kept"); // one thread exports both, in their order
  assertEquals(otlp.spans.filter(({ name }) => name === "dropped"), []);
});

Deno.test("Failed tasks produce failed spans, with the error as a log record of the span", async () => {
  await using stack = new AsyncDisposableStack();
  const otlp = stack.use(new OtlpReceiver());
  const certificates = stack.use(await Certificates.make());
  const address = await startCluster(stack, otlp, certificates);
  await runProgram(
    otlp,
    address,
    certificates,
    `const bad = client.with({ key: "bad" }).submit(() => { throw new RangeError("too far"); });
    if (!((await bad.exception()) instanceof RangeError)) throw new Error("wrong");`,
  );
  const [outer, run] = [await otlp.span("bad"), await otlp.span("run bad")];
  assertEquals([outer.status, run.status, run.attributes["dask.task.key"]], [2, 2, "bad"]);
  const line = await otlp.find(() => otlp.logs.find((log) => log.spanId === outer.spanId));
  assertMatch(line.text, /Compute Failed\n\s+Key:\s+bad\n[^]*RangeError: too far/);
});

Deno.test("Pending telemetry of task processes is flushed when their worker closes", async () => {
  await using stack = new AsyncDisposableStack();
  const otlp = stack.use(new OtlpReceiver());
  const certificates = stack.use(await Certificates.make());
  const scheduler = stack.use(
    startRole("scheduler.ts", ["--host", "127.0.0.1", "--port", "0", ...certificates.flags("scheduler")]),
  );
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/);
  const flags = ["--no-nanny", "--nthreads", "1", "--executor", "processes", ...certificates.flags("worker")];
  const worker = stack.use(
    startRole("worker.ts", [address, ...flags], ["--allow-run"], {
      ...otlp.env("worker"),
      OTEL_BSP_SCHEDULE_DELAY: "60000",
    }),
  );
  await worker.line(/Registered to:/);
  const client = stack.use(await Client.connect(address, { security: certificates.security }));
  assertEquals(await client.with({ key: "last" }).submit(() => 1).result(), 1);
  worker.kill();
  await worker.ended;
  assertEquals(otlp.spans.map(({ name }) => name).sort(), ["last", "run last"]);
});

Deno.test("The metrics of /metrics are exported under the same names, with task histograms", async () => {
  await using stack = new AsyncDisposableStack();
  const otlp = stack.use(new OtlpReceiver());
  const certificates = stack.use(await Certificates.make());
  const often = { OTEL_METRIC_EXPORT_INTERVAL: "200" }; // all are killed at the end
  const address = await startCluster(stack, otlp, certificates, ["--name", "alice"], [], often);
  const client = stack.use(await Client.connect(address, { security: certificates.security }));
  assertEquals(await client.with({ key: "one" }).submit((x: number) => x, 1).result(), 1);
  const latest = (name: string, attributes: Readonly<Record<string, string>>) =>
    otlp.find(() => {
      const wanted = Object.entries(attributes);
      const found = [...otlp.numbers.values()].find((number) =>
        number.name === name && wanted.every(([label, value]) => number.attributes[label] === value)
      );
      return found?.value === 1 ? found.service : undefined;
    });
  assertEquals(await latest("dask_scheduler_workers", { state: "idle" }), "scheduler");
  assertEquals(await latest("dask_scheduler_tasks_finished_total", { task_prefix_name: "one" }), "scheduler");
  assertEquals(await latest("dask_worker_threads", { worker: "alice" }), "worker");
  assertEquals(await latest("dask_worker_task_run_seconds", { task_prefix_name: "one" }), "worker");
  assertEquals(await latest("dask_scheduler_task_wait_seconds", { task_prefix_name: "one" }), "scheduler");
});

Deno.test("All log lines of a role are exported if OTEL_DENO_CONSOLE is replace, and appear on stderr once", async () => {
  await using otlp = new OtlpReceiver();
  const env = { ...otlp.env("scheduler"), OTEL_DENO_CONSOLE: "replace" };
  await using scheduler = startRole("scheduler.ts", ["--host", "127.0.0.1", "--port", "0"], [], env);
  await scheduler.line(/Scheduler at:/);
  const line = await otlp.find(() => otlp.logs.find(({ text }) => text.includes("Scheduler at:")));
  assertEquals(line.severity, "INFO");
  assertEquals(scheduler.stderr.split("Scheduler at:").length, 2);
  assertEquals(scheduler.stdout, "");
});
