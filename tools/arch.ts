/**
 * Checks rules that the compiler does not check: imports follow the table of `docs/architecture.md` downwards
 * and form no cycle; pure folders use neither Deno nor Node nor a clock; no type is `any`;
 * no list is spread into `push`; comments and documents are at most 110 columns wide.
 *
 * Run with `deno task arch`.
 *
 * @module
 */

import { findings, misdescribed, type Rules, type SourceFile, wideText } from "./arch_rules.ts";
import { say } from "./run.ts";

const root = new URL("../", import.meta.url);

/** From the bottom up: a folder imports only folders before it. */
const protocol = ["internal"];
const messages = ["protocol", ...protocol];
const config = ["telemetry", "internal"];
const material = ["security/x509", "internal"];
const ciphers = ["security/material", ...material];
const security = ["security/ciphers", ...ciphers, "config", "telemetry", "messages", ...messages];
const live = ["security", ...security];
const transport = ["security/live", ...live];
const tls = ["transport", ...transport];
const comm = ["comm/limits", "transport/tls", ...tls];
const rpc = ["comm", ...comm];
const roles = ["rpc", "rpc/fairness", ...rpc];
const nanny = ["worker", "plugins", "processes", ...roles];
const started = ["deploy/state", "nanny", "scheduler", ...nanny];
const deploy = ["client", "deploy/roles", ...started];
const cli = ["deploy", "http", ...deploy];
const state = ["messages", ...messages];
const futures = ["client/functions", "client/state", ...roles];
const submit = ["client/futures", ...futures];
const fetching = ["client/submit", ...submit];

/** The table of `docs/architecture.md` as data, from the top down. */
const rules: Rules = {
  layers: [
    {
      folder: ".",
      imports: [
        "cli",
        "client/diagnostics",
        "simulation",
        "worker/executor",
        "client/fetch",
        "client/shared",
        ...fetching,
        ...cli,
      ],
    },
    {
      folder: "simulation",
      imports: [
        "simulation/world",
        "client/submit",
        "scheduler/state",
        "worker/executor/inside",
        "worker/executor",
        "worker/memory",
        ...deploy,
      ],
    },
    { folder: "client/diagnostics", imports: ["client", ...state] },
    { folder: "cli", imports: cli },
    { folder: "deploy", imports: deploy },
    {
      folder: "client",
      imports: ["client/fetch", "client/pulse", "client/shared", "deploy/roles", "plugins", ...fetching],
    },
    { folder: "deploy/roles", imports: started },
    { folder: "deploy/state", imports: ["internal"], pure: true },
    { folder: "nanny", imports: ["nanny/state", "worker/executor/threads", ...nanny] },
    { folder: "nanny/state", imports: [], pure: true },
    { folder: "client/pulse", imports: roles },
    { folder: "client/fetch", imports: fetching },
    { folder: "client/shared", imports: fetching },
    { folder: "client/submit", imports: submit },
    { folder: "client/futures", imports: futures },
    {
      folder: "client/functions",
      imports: ["internal/syntax", "client/state", "config", ...state],
    },
    { folder: "client/state", imports: state, pure: true },
    {
      folder: "scheduler",
      imports: [
        "http",
        "http/dashboard",
        "plugins",
        "scheduler/extensions",
        "scheduler/python",
        "scheduler/state",
        ...roles,
      ],
    },
    { folder: "scheduler/python", imports: ["scheduler/state", ...roles] },
    { folder: "scheduler/extensions", imports: ["scheduler/state", ...state], pure: true },
    { folder: "scheduler/state", imports: ["internal/order", ...state], pure: true },
    {
      folder: "worker",
      imports: [
        "http",
        "plugins",
        "worker/python",
        "worker/state",
        "worker/executor/processes",
        "worker/executor/threads",
        "worker/executor/inside",
        "worker/executor",
        "worker/memory",
        ...roles,
      ],
    },
    { folder: "worker/python", imports: ["worker/executor", ...roles] },
    {
      folder: "worker/executor/processes",
      imports: ["worker/executor", "worker/executor/inside", "config", "telemetry", ...state],
    },
    {
      folder: "worker/executor/threads",
      imports: ["worker/executor", "worker/executor/inside", "config", ...state],
    },
    {
      folder: "worker/executor/inside",
      imports: ["internal/syntax", "telemetry", "worker/executor", ...state],
    },
    { folder: "worker/executor", imports: ["config", "telemetry", ...state] },
    { folder: "worker/memory", imports: ["config", ...state] },
    { folder: "worker/state", imports: state, pure: true },
    { folder: "plugins", imports: ["config", ...state] },
    { folder: "processes", imports: config },
    { folder: "http/dashboard", imports: state },
    { folder: "simulation/world", imports: ["comm", ...comm] },
    { folder: "http", imports: ["comm", ...comm] },
    { folder: "rpc", imports: ["rpc/fairness", ...rpc] },
    { folder: "rpc/fairness", imports: rpc },
    { folder: "comm", imports: comm },
    { folder: "comm/limits", imports: config.concat("config") },
    { folder: "transport/tls", imports: tls },
    { folder: "transport", imports: transport },
    { folder: "security/live", imports: live },
    { folder: "security", imports: security },
    { folder: "security/ciphers", imports: ciphers },
    { folder: "security/material", imports: material },
    { folder: "security/x509", imports: ["internal"] },
    { folder: "config", imports: config },
    { folder: "messages", imports: ["internal/order", ...messages], pure: true },
    { folder: "protocol", imports: protocol, pure: true },
    { folder: "telemetry", imports: ["internal"] },
    { folder: "internal/order", imports: ["internal"], pure: true },
    { folder: "internal/syntax", imports: [], pure: true },
    { folder: "internal", imports: [] },
  ],
  pureFiles: ["internal/assert.ts", "internal/heap.ts", "internal/units.ts"],
  needDeno: [
    "deploy",
    "nanny",
    "http/process_metrics.ts",
    "processes",
    "scheduler",
    "simulation",
    "worker",
    "cli/create.ts",
    "cli/pid_file.ts",
    "cli/worker.ts",
    "comm/listen.ts",
    "internal/runtime.ts",
    "security/x509/webpki.ts",
    "transport/tcp.ts",
  ],
  unpublished: ["testing", "tests", "tools", "vendor", "examples", "bench"],
};

/** The page that describes the layers. */
const PAGE = "docs/architecture.md";
/** Maximum width of comments and documents. */
const COLUMNS = 110;

async function sources(folder: URL, prefix: string): Promise<SourceFile[]> {
  const found: SourceFile[] = [];
  for await (const entry of Deno.readDir(folder)) {
    if (entry.name.startsWith(".") || entry.name === "node_modules") continue;
    const path = `${prefix}${entry.name}`;
    if (entry.isDirectory) found.push(...await sources(new URL(`${entry.name}/`, folder), `${path}/`));
    else if (/\.(ts|md)$/.test(entry.name)) {
      found.push({ path, text: await Deno.readTextFile(new URL(entry.name, folder)) });
    }
  }
  return found;
}

/** Returns all findings in the checkout. */
export async function checkCheckout(): Promise<{ files: number; problems: string[] }> {
  const files = await sources(root, "");
  const code = files.filter(({ path }) => path.endsWith(".ts"));
  const page = files.find(({ path }) => path === PAGE)?.text ?? "";
  return {
    files: files.length,
    problems: [
      ...findings(code, rules),
      ...wideText(files, COLUMNS),
      ...misdescribed(rules.layers, PAGE, page),
    ],
  };
}

if (import.meta.main) {
  const { files, problems } = await checkCheckout();
  for (const { folder, imports } of rules.layers) {
    say(`${folder.padEnd(18)} may import ${imports.join(", ") || "nothing"}`);
  }
  for (const problem of problems) say(problem);
  say(`${files} files, ${problems.length} findings`);
  Deno.exit(problems.length === 0 ? 0 : 1);
}
