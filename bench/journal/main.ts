/**
 * Measures the overhead of a scheduler's journal, and the time of a restart from it, with real processes over
 * mutual TLS. `docs/reference/performance.md` describes the method.
 *
 * `deno task bench journal [--clusters N] [--tasks N] [--folder DIR] [--write]`
 */

import { join } from "node:path";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates } from "../clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";
import { overheadTable } from "./overhead.ts";
import { restartTable } from "./restart.ts";

/** Returns the median milliseconds to write and sync one block in `folder`. */
async function syncTime(folder: string): Promise<number> {
  using file = await Deno.create(join(folder, "sync"));
  return quantile(Array.from({ length: 51 }, () => {
    const start = performance.now();
    file.writeSync(new Uint8Array(4096));
    file.syncSync();
    return performance.now() - start;
  }));
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    clusters: { type: "string", value: "N", help: "Pairs of clusters for the overhead; 0 skips it [4]" },
    tasks: { type: "string", value: "N", help: "Tasks of the larger restart; 0 skips both [1000000]" },
    folder: { type: "string", value: "DIR", help: "Folder on the disk to measure [the current folder]" },
    write: WRITE_FLAG,
  });
  const pairs = wholeNumber("clusters", text["clusters"] ?? "4", 0, 100);
  const tasks = wholeNumber("tasks", text["tasks"] ?? "1000000", 0, 10_000_000);

  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await makeCertificates());
  // The system's temporary folder is often in memory, where a sync costs nothing.
  const folder = await Deno.realPath(
    await Deno.makeTempDir({ dir: text["folder"] ?? ".", prefix: ".journals-" }),
  );
  stack.defer(() => Deno.remove(folder, { recursive: true }));

  const parts: string[] = [];
  const report = (part: string) => {
    parts.push(part);
    printLine(`${part}\n`);
  };
  report(`Pairs of clusters: ${pairs}. A sync of the disk took ${(await syncTime(folder)).toFixed(2)} ms.`);
  if (pairs > 0) report(await overheadTable(certificates, folder, pairs));
  if (tasks > 0) report(await restartTable(certificates, folder, [Math.ceil(tasks / 10), tasks]));
  if (on["write"] === true) await writeSection("journal", parts.join("\n\n"));
}

if (import.meta.main) await main();
