/**
 * Runs Dask's own tests, with Python's clients and workers, on a scheduler of this package.
 *
 * `deno task test conformance [--tests FOLDER] [--only TEXT] [--write]`. `--tests` names a
 * checkout of Dask's repository, which contains `distributed/tests`. The default is the older and smaller set
 * of tests that Debian packages. The gate runs a twelfth of them. `--write` writes
 * `docs/internals/conformance.md`.
 *
 * The run fails if the tests cannot be downloaded, if a test fails that `failures.tsv` does not list, or if
 * it exceeds its retry budget.
 */

import { fileURLToPath } from "node:url";
import { TestCa } from "../../tests/support/pki/pki.ts";
import { pythonWithDask, QUICK_PYTHON } from "../setup/python.ts";
import { root } from "../common/package.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine, run, TEST_SILENCE_MINUTES } from "../common/run.ts";
import { conformancePage } from "./conformance_page.ts";
import { judge, type Result, type Results, runWithRetries } from "./conformance_results.ts";
import { gateSample } from "../common/commit_sample.ts";
import { download } from "../setup/download.ts";
import { closingLine, type Counts, none } from "../common/summary.ts";

const FOLDER = new URL("tests/conformance/", root);
/** Number of parallel pytest processes. Each runs one cluster at a time. */
const LANES = 2;
/** Time limit of a test, in seconds. */
const SECONDS = 20;

/** Dask's tests as Debian packages them. */
const DEBIAN = {
  archive: "https://deb.debian.org/debian",
  path: "pool/main/d/dask.distributed/dask.distributed_2024.12.1+ds.orig.tar.xz",
  sha256: "e9c010426e74c79b4cbb01dc0b7eb0046dc152453447e0c2631750105dbcea24",
};

/** A folder with Dask's tests, and the file that lists which of them to run. */
interface Suite {
  readonly folder: string;
  readonly list: URL;
  readonly name: string;
}

async function readLines(file: URL): Promise<string[]> {
  return (await Deno.readTextFile(file)).split("\n").filter((line) => line !== "");
}

/** Returns the reasons of the expected failures, by test id. */
export async function knownFailures(): Promise<Map<string, string>> {
  return new Map(
    (await readLines(new URL("failures.tsv", FOLDER))).map((line) => line.split("\t") as [string, string]),
  );
}

/**
 * Shell script that copies the tests of all sub-packages of `distributed` into one folder. Of two files with
 * the same name, it keeps the first.
 */
const COPY = `cp "$1/conftest.py" "$2/" && cp -r "$1/distributed/tests" "$2/tests" &&
  for file in "$1"/distributed/*/tests/test_*.py; do [ -e "$2/tests/\${file##*/}" ] || cp "$file" "$2/tests/"; done`;

/**
 * Copies the tests out of a checkout, so that they import the installed `distributed` and not the checkout's.
 */
async function fromRepository(checkout: string, work: string): Promise<Suite> {
  const { code } = await run(["bash", "-c", COPY, "copy", checkout, work]);
  if (code !== 0) throw new Error(`"${checkout}" has no conftest.py, or no folder distributed/tests`);
  return { folder: work, list: new URL("repository.txt", FOLDER), name: "Dask's repository" };
}

/** Downloads the tests from the Debian mirror of this machine, or else from Debian's main archive. */
async function fromDebian(work: string): Promise<Suite> {
  const sources = await run(
    ["bash", "-c", "cat /etc/apt/sources.list /etc/apt/sources.list.d/* 2>/dev/null"],
    {
      quiet: true,
    },
  );
  const [archive = DEBIAN.archive] = /https?:\/\/\S+\/debian(?=\/?\s)/.exec(sources.output) ?? [];
  const packed = await download(`${archive}/${DEBIAN.path}`, DEBIAN.sha256);
  await Deno.writeFile(`${work}/tests.tar.xz`, packed);
  const unpack = `cd "$1" && tar xJf tests.tar.xz && set -- distributed-* . && ${COPY}`;
  const { code } = await run(["bash", "-c", unpack, "unpack", work]);
  if (code !== 0) throw new Error("the archive can't be unpacked");
  return { folder: work, list: new URL("debian.txt", FOLDER), name: "Debian's package" };
}

/** Writes new certificates under the file names that Dask's tests expect. */
async function writeCertificates(folder: string): Promise<void> {
  await Deno.mkdir(folder);
  const ca = await TestCa.make("our-ca-server");
  const { cert, key } = await ca.issue("localhost", { dnsNames: ["localhost"] });
  const stranger = await TestCa.make("self-signed");
  const own = await stranger.issue("localhost");
  const files = {
    "tls-ca-cert.pem": ca.pem,
    "tls-cert.pem": cert,
    "tls-key.pem": key,
    "tls-key-cert.pem": key + cert,
    "tls-cert-chain.pem": cert + ca.pem,
    "tls-self-signed-cert.pem": own.cert,
    "tls-self-signed-key.pem": own.key,
  };
  for (const [name, text] of Object.entries(files)) await Deno.writeTextFile(`${folder}/${name}`, text);
}

/** Runs the tests `ids` in one pytest process. */
async function runLane(
  ids: readonly string[],
  { folder }: Suite,
  python: string,
  lane: string,
): Promise<Result[]> {
  if (ids.length === 0) return [];
  const [only, results] = [`${folder}/only-${lane}.txt`, `${folder}/results-${lane}.tsv`];
  await Deno.writeTextFile(only, ids.join("\n"));
  await Deno.writeTextFile(results, "");
  const permissions = ["--allow-net", "--allow-read", "--allow-env", `--allow-write=${folder},/tmp`];
  const scheduler = [Deno.execPath(), "run", "--no-prompt", "--no-check", ...permissions, "scheduler.ts"];
  const files = [...new Set(ids.map((id) => `tests/${id.split("::")[0]}`))];
  const configuration = fileURLToPath(new URL("pytest.ini", FOLDER));
  await run([
    python,
    "-m",
    "pytest",
    "-p",
    "scheduler_plugin",
    "-c",
    configuration,
    "--rootdir",
    folder,
    // Assertion rewriting takes seconds and only improves failure messages, so only retries use it.
    `--assert=${lane === "again" ? "rewrite" : "plain"}`,
    ...files,
  ], {
    cwd: new URL(`file://${folder}/`),
    env: {
      SCHEDULER: [...scheduler.slice(0, -1), fileURLToPath(new URL("scheduler.ts", root)), "--no-dashboard"]
        .join(" "),
      ONLY: only,
      RESULTS: results,
      CERTS: `${folder}/certificates`,
      SECONDS: String(SECONDS),
      ...QUICK_PYTHON,
      PYTHONPATH: `${fileURLToPath(FOLDER)}:${folder}:${QUICK_PYTHON.PYTHONPATH}`,
      PYTHONDONTWRITEBYTECODE: "1",
      DENO_NO_UPDATE_CHECK: "1",
      NO_COLOR: "1",
    },
    quiet: true,
    silenceLimit: TEST_SILENCE_MINUTES,
  });
  return (await Deno.readTextFile(results)).split("\n").filter(Boolean).map((line) => {
    const [outcome = "", , id = "", reason = ""] = line.split("\t");
    return { id, outcome, reason };
  });
}

async function runAll(
  suite: Suite,
  python: string,
  known: ReadonlyMap<string, string>,
  ids: readonly string[],
): Promise<Results> {
  await writeCertificates(`${suite.folder}/certificates`);
  return await runWithRetries(ids, known, async (some, isRetry) => {
    if (isRetry) return await runLane(some, suite, python, "again");
    // Round-robin, so that the tests of slow files are spread over the processes.
    const lanes = Array.from({ length: LANES }, (_, lane) => some.filter((_, i) => i % LANES === lane));
    return (await Promise.all(lanes.map((its, i) => runLane(its, suite, python, `${i}`)))).flat();
  });
}

async function daskVersion(python: string): Promise<string> {
  const script = "import distributed; print(distributed.__version__)";
  const { code, output } = await run([python, "-c", script], { quiet: true });
  if (code !== 0) throw new Error(`"${python}" can't import distributed: ${output}`);
  return output.trim();
}

async function main(args: readonly string[]): Promise<Counts> {
  const { text, on } = toolFlags(args, {
    tests: { type: "string", value: "FOLDER", help: "Checkout of Dask's repository" },
    only: { type: "string", value: "TEXT", help: "Run only the tests with this in their names" },
    write: { type: "boolean", help: "Write docs/internals/conformance.md" },
  });
  if (on["write"] === true && (text["only"] !== undefined || Deno.env.has("TEST_SAMPLE"))) {
    throw new Error("--write needs the results of all tests: leave out --only, and unset TEST_SAMPLE");
  }
  const work = await Deno.makeTempDir({ prefix: "conformance-" });
  try {
    const suite = text["tests"] === undefined
      ? await fromDebian(work)
      : await fromRepository(text["tests"], work);
    const known = await knownFailures();
    const named = (await readLines(suite.list)).filter((id) => id.includes(text["only"] ?? ""));
    const ids = gateSample(named, 12);
    const python = await pythonWithDask();
    const ran = await runAll(suite, python, known, ids);
    const { counts, lines } = judge(ran, known);
    for (const line of lines) printLine(line);
    if (on["write"] === true) {
      const page = conformancePage(ran.results, known, suite.name, await daskVersion(python));
      await Deno.writeTextFile(new URL("docs/internals/conformance.md", root), page);
    }
    return counts;
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}

if (import.meta.main) {
  const counts = await main(Deno.args).catch((error): Counts => {
    printLine(error instanceof Error ? error.message : String(error));
    return { ...none, failed: 1 };
  });
  printLine(`\n${closingLine(counts)}`);
  Deno.exit(counts.failed === 0 ? 0 : 1);
}
