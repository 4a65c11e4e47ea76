/**
 * Checks architecture rules that the compiler does not: imports go only down the layer table of
 * `docs/internals/architecture.md` and form no cycle, except small ones of types; pure folders use no Deno,
 * Node or clock API; no type is `any`; no array is spread into `push`; comments and documents are at most 110
 * columns wide; only the owners of memory force garbage collection; the release tools import no test code.
 *
 * Run with `deno task test arch`.
 */

import { findings, misdescribed, type Rules, type SourceFile, wideText } from "./arch/rules.ts";
import { printLine } from "./common/run.ts";

const root = new URL("../", import.meta.url);

/**
 * Each list is a layer plus all layers below it. Sub-folders that are not listed may import each other, as
 * long as they form no cycle.
 */
const internal = ["runtime/machine", "analysis", "internal"];
const protocol = ["protocol", ...internal];
const runtime = ["storage", "runtime", ...protocol];
const security = ["security", ...runtime];
const comm = ["comm", ...security];
const scheduler = ["scheduler", "scheduler/extensions", "scheduler/state", ...comm];
const worker = ["worker", "worker/nanny/state", "worker/state", "worker/executor", ...comm];
const launcher = ["launcher", "launcher/state", ...scheduler, ...worker];
const client = ["client", "client/state", ...launcher];
const deploy = ["deploy", ...client];
const collectionTasks = ["collections/common/tasks", "collections/formats", "worker/executor", ...runtime];
const collection = ["collections/common", ...collectionTasks, ...client];

/** The layer table of `docs/internals/architecture.md`, from the top down. */
const rules: Rules = {
  layers: [
    {
      folder: ".",
      imports: [
        "collections/table",
        "collections/table/tasks",
        "collections/bag",
        "collections/common",
        "collections/formats",
        "cli",
        "testing",
        ...deploy,
      ],
    },
    {
      folder: "cli",
      imports: [
        "collections/table",
        "collections/table/tasks",
        "collections/common",
        "collections/formats",
        ...deploy,
      ],
    },
    { folder: "testing", imports: deploy },
    {
      folder: "collections/table",
      imports: ["collections/table/tasks", "collections/bag", "collections/bag/tasks", ...collection],
    },
    { folder: "collections/table/tasks", imports: ["worker", ...collectionTasks] },
    { folder: "collections/bag", imports: ["collections/bag/tasks", ...collection] },
    { folder: "collections/bag/tasks", imports: collectionTasks },
    { folder: "collections/common", imports: collection },
    { folder: "collections/common/tasks", imports: collectionTasks },
    { folder: "collections/formats", imports: runtime },
    { folder: "deploy", imports: client },
    { folder: "client", imports: ["client/state", "launcher", ...comm] },
    { folder: "client/state", imports: protocol, pure: true },
    { folder: "launcher", imports: launcher },
    { folder: "launcher/state", imports: internal, pure: true },
    { folder: "scheduler", imports: scheduler },
    { folder: "scheduler/extensions", imports: ["scheduler/state", ...protocol], pure: true },
    { folder: "scheduler/state", imports: protocol, pure: true },
    { folder: "worker", imports: worker },
    { folder: "worker/nanny/state", imports: [], pure: true },
    { folder: "worker/state", imports: protocol, pure: true },
    { folder: "worker/executor", imports: runtime },
    { folder: "comm", imports: security },
    { folder: "security", imports: runtime },
    { folder: "storage", imports: internal },
    { folder: "runtime", imports: ["storage", ...protocol] },
    { folder: "protocol", imports: internal, pure: true },
    { folder: "runtime/machine", imports: ["internal"], pure: true },
    { folder: "analysis", imports: ["internal"], pure: true },
    { folder: "internal", imports: [] },
  ],
  pureFiles: [
    "internal/assert.ts",
    "internal/collections/heap.ts",
    "runtime/memory/policy.ts",
    "internal/units.ts",
    "worker/executor/supervisor",
  ],
  needDeno: [
    "deploy",
    "launcher",
    "comm/http/process_metrics.ts",
    "runtime/memory/scratch_directory.ts",
    "runtime/processes",
    "scheduler",
    "collections/table/tasks/engine",
    "testing",
    "worker",
    "cli/certs/certificate_folder.ts",
    "cli/commands/job/replay_entry.ts",
    "cli/commands/sql/sql.ts",
    "cli/commands/token.ts",
    "cli/flags/pid_file.ts",
    "cli/worker.ts",
    "comm/core/listen.ts",
    "internal/js_runtime_compat.ts",
    "comm/transport/tcp.ts",
  ],
  unpublished: ["tests", "tools", "vendor", "examples", "bench"],
  independent: { "tools/release": ["tests", "bench"] }, // the npm build runs when users install a clone
  // The scheduler's records of tasks, workers, clients, groups and pools refer to each other.
  typeCycleMax: 6,
  importers: {
    // The core of the scheduler's state machine knows its features only by their hooks.
    "scheduler/state/features": [
      "scheduler/state/scheduler_state.ts",
      "scheduler/state/stimuli.ts",
      "scheduler/state/views",
      "scheduler/extensions",
      "scheduler/handlers",
      "scheduler/http",
      "scheduler/scheduler_server.ts",
    ],
    // Only the memory governor, the client's one rule and the relay force garbage collection.
    "internal/v8/garbage_collection.ts": [
      "worker/memory/memory_governor.ts",
      "worker/executor/guest/memory/thread_governor.ts",
      "client/futures/garbage_collector.ts",
      "scheduler/relay/relay.ts",
    ],
  },
};

/** The page that describes the layers. */
const PAGE = "docs/internals/architecture.md";
/** Maximum width of comments and documents. */
const COLUMNS = 110;

async function sources(folder: URL, prefix: string): Promise<SourceFile[]> {
  const found: SourceFile[] = [];
  for await (const entry of Deno.readDir(folder)) {
    if (entry.name.startsWith(".") || ["dist", "node_modules"].includes(entry.name)) continue;
    const path = `${prefix}${entry.name}`;
    if (entry.isDirectory) found.push(...await sources(new URL(`${entry.name}/`, folder), `${path}/`));
    else if (/\.(ts|md)$/.test(entry.name)) {
      found.push({ path, text: await Deno.readTextFile(new URL(entry.name, folder)) });
    }
  }
  return found;
}

/** Returns the number of checked files, and all rule violations in the checkout. */
export async function checkCheckout(): Promise<{ files: number; problems: string[] }> {
  const files = await sources(root, "");
  const code = files.filter(({ path }) => path.endsWith(".ts"));
  const page = files.find(({ path }) => path === PAGE)?.text ?? "";
  return {
    files: files.length,
    problems: [
      ...findings(code, rules),
      ...wideText(files.filter(({ path }) => !path.endsWith(".generated.ts")), COLUMNS),
      ...misdescribed(rules.layers, PAGE, page),
    ],
  };
}

if (import.meta.main) {
  const { files, problems } = await checkCheckout();
  for (const problem of problems) printLine(problem);
  printLine(`${files} files, ${problems.length} findings`);
  Deno.exit(problems.length === 0 ? 0 : 1);
}
