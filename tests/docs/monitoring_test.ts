/** The files of docs/deploy/monitoring/ name only metrics that roles serve, and pass `promtool`. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { get } from "node:https";
import { fileURLToPath } from "node:url";
import { Client, Scheduler, Security, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { MANUAL_PAGES, readPage } from "../../tools/docs/manual_pages.ts";

const folder = new URL("../../docs/deploy/monitoring/", import.meta.url);
const read = (name: string) => Deno.readTextFile(new URL(name, folder));

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
}

interface Board {
  readonly panels: readonly {
    readonly title: string;
    readonly targets: readonly { readonly expr: string }[];
  }[];
}

/** Expressions of the alerts, and of the board. */
async function expressions(): Promise<{ alerts: string[]; board: string[] }> {
  const { groups } = parse(await read("alerts.yml")) as Rules;
  const { panels } = JSON.parse(await read("grafana.json")) as Board;
  return {
    alerts: groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)),
    board: panels.flatMap(({ targets }) => targets.map(({ expr }) => expr)),
  };
}

/** Names of the metrics that the manual mentions. */
async function inManual(): Promise<string[]> {
  const texts = await Promise.all(MANUAL_PAGES.map(readPage));
  return texts.flatMap((text) => text.match(/\bdask_(scheduler|worker)_\w+\b/g) ?? []);
}

/** Names of the metrics that a role serves. */
async function served(port: unknown, security: Security): Promise<string[]> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const { tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key } = security;
  get({
    host: "127.0.0.1",
    port: Number(port),
    path: "/metrics",
    agent: false,
    ...{ ca, cert, key, checkServerIdentity: () => undefined },
  }, (response) => {
    let text = "";
    response.setEncoding("utf8").on("data", (more: string) => text += more).on("end", () => resolve(text));
  }).on("error", reject);
  return [...(await promise).matchAll(/^# TYPE (\S+)/gm)].map(([, name = ""]) => name);
}

/** Returns the path of a journal in a temporary folder, which `stack` removes. */
async function journalPath(stack: AsyncDisposableStack): Promise<string> {
  const made = await Deno.makeTempDir({ prefix: "dask-metrics-" });
  stack.defer(() => Deno.remove(made, { recursive: true }));
  return `${made}/journal.db`;
}

Deno.test("Alerts, the Grafana dashboard and the manual use only metrics that /metrics serves", async () => {
  await using stack = new AsyncDisposableStack();
  const security = await Security.temporary();
  const options = { security, dashboardAddress: "127.0.0.1:0" };
  const journal = await journalPath(stack);
  const scheduler = stack.use(await Scheduler.start({ ...options, host: "127.0.0.1", port: 0, journal }));
  stack.use(await Worker.start(scheduler.address, { ...options, nthreads: 1 }));
  const { services, workers } = scheduler.identity();
  const [worker] = Object.values(workers);
  const names = [
    ...await served(services["dashboard"], security),
    ...await served(worker?.services["dashboard"], security),
  ];
  const { alerts, board } = await expressions();
  const inFiles = [...alerts, ...board].flatMap((expression) => expression.match(/\bdask_\w+/g) ?? []);
  const used = [...inFiles, ...await inManual()];
  assertEquals(used.filter((name) => !names.includes(name)), []);
  assert(new Set(inFiles).size > 15);
});

Deno.test("dask_scheduler_journal_writable is 0 while commits fail, and absent without a journal", async () => {
  await using stack = new AsyncDisposableStack();
  const journal = await journalPath(stack);
  const start = async (more: { journal?: string }) =>
    stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, dashboardAddress: ":0", ...more }));
  const writable = async (scheduler: Scheduler) => {
    const response = await fetch(`http://127.0.0.1:${scheduler.identity().services["dashboard"]}/metrics`);
    return /^dask_scheduler_journal_writable (\S+)$/m.exec(await response.text())?.[1];
  };
  assertEquals(await writable(await start({})), undefined);
  assertEquals(Number(await writable(await start({ journal: `${journal}-other` }))), 1);

  const scheduler = await start({ journal });
  const client = stack.use(await Client.connect(scheduler.address));
  await Deno.rename(journal, `${journal}-moved`);
  await assertRejects(() => client.variable("x").set(1), Error, "journal");
  assertEquals(Number(await writable(scheduler)), 0);
});

const promtool = await runToEnd({ command: ["promtool", "--version"] }).then(
  ({ code }) => code === 0,
  () => false,
);

Deno.test({
  name: "promtool accepts the configuration, the alerts and the Grafana dashboard's queries",
  ignore: !promtool, // apt-get install prometheus
  fn: async () => {
    const cwd = await Deno.makeTempDir({ prefix: "dask-promtool-" });
    try {
      for (const name of ["prometheus.yml", "alerts.yml", "alerts_test.yml"]) {
        await Deno.copyFile(fileURLToPath(new URL(name, folder)), `${cwd}/${name}`);
      }
      await Deno.mkdir(`${cwd}/certs`);
      for (const name of ["certs/ca.pem", "certs/client.pem", "certs/client.key", "token"]) {
        await Deno.writeTextFile(`${cwd}/${name}`, "");
      }
      const rules = (await expressions()).board.map((expr, i) => {
        return { record: `panel:${i}`, expr: expr.replaceAll("$__rate_interval", "1m") };
      });
      await Deno.writeTextFile(`${cwd}/board.yml`, JSON.stringify({ groups: [{ name: "board", rules }] }));
      for (
        const args of ["check config prometheus.yml", "test rules alerts_test.yml", "check rules board.yml"]
      ) {
        const { code, stdout, stderr } = await runToEnd({ command: ["promtool", ...args.split(" ")], cwd });
        assertEquals(code, 0, `${args}\n${stdout}\n${stderr}`);
      }
    } finally {
      await Deno.remove(cwd, { recursive: true });
    }
  },
});
