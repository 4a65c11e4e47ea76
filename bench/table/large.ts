/**
 * Joins more data than two workers can hold, kills one of them halfway, and checks the result and the
 * temporary files. Their nannies enforce the memory limit. Needs Linux.
 *
 * `deno task bench table-large [--size 20GiB] [--memory-limit 1GiB] [--random] [--no-kill] [--write]`
 */

import { assertEquals } from "@std/assert";
import { bytesText, parseBytes } from "../../internal/units.ts";
import { Client } from "../../mod.ts";
import { joinSides, ROW_BYTES, scratchFiles, writeSides } from "../../tests/support/table/large_join.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates, startCluster } from "../clusters.ts";
import { WRITE_FLAG, writeSection } from "../report.ts";

const { text, on } = toolFlags(Deno.args, {
  size: { type: "string", value: "BYTES", help: "Size of both sides together, without compression [20GiB]" },
  "memory-limit": { type: "string", value: "BYTES", help: "Memory limit of each worker [1GiB]" },
  random: { type: "boolean", help: "Give each row another text, which compresses only to half [off]" },
  kill: { type: "boolean", help: "Kill a worker halfway through the shuffle [on]" },
  write: WRITE_FLAG,
});

await using certificates = await makeCertificates();
const [data, scratch] = [`${certificates.folder}/data`, `${certificates.folder}/scratch`];
const rows = await writeSides(data, parseBytes(text["size"] ?? "20GiB"), on["random"] === true);
const memory = { limit: text["memory-limit"] ?? "1GiB", folder: scratch };
await using cluster = await startCluster({
  kind: "deno",
  protocol: "tls",
  certificates,
  nannies: true,
  tables: true,
  memory,
});
await using client = await Client.connect(cluster.address, { security: certificates.security });

const { seconds, peaks } = await joinSides(client, data, rows, on["kill"] !== false);
assertEquals(scratchFiles(scratch).filter((path) => /file_\d+|duckdb/.test(path)), []);
const starts = cluster.workers.flatMap(({ stderr }) => stderr.match(/Registered to:/g) ?? []).length;
const report =
  `${bytesText(2 * rows * ROW_BYTES)} on workers of ${memory.limit} took ${seconds.toFixed(1)} s, with the ` +
  `right result and no temporary file left. Restarts of workers: ${starts - 2}. ` +
  `Peak memory of a worker: ${Math.max(...peaks)} MiB.`;
printLine(report);
if (on["write"] === true) await writeSection("table-large", report);
