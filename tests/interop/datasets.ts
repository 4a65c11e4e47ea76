/**
 * Compares Bags with DuckDB and pyarrow on random datasets. `DATASETS_SEED` and `DATASETS_RUNS` choose other
 * or more of them. Run by `deno task test interop`.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import * as fc from "fast-check";
import { fileURLToPath } from "node:url";
import { from, type ParquetColumns, readCsv, readJson, readNdjson, readParquet } from "../../bag.ts";
import { Client } from "../../mod.ts";
import { installDuckDb } from "../../tools/setup/duckdb.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";

const SEED = Number(Deno.env.get("DATASETS_SEED") ?? 1);
const RUNS = Number(Deno.env.get("DATASETS_RUNS") ?? 150);

async function python(...args: string[]) {
  const script = fileURLToPath(new URL("datasets.py", import.meta.url));
  const env = { PYTHONPATH: await installDuckDb(pythonProgram()) };
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), script, ...args], env });
  assertEquals(code, 0, stderr);
  return JSON.parse(stdout);
}

/** Integers become their digits, whatever their type. */
function canonical(value: unknown): unknown {
  if (typeof value === "bigint" || Number.isInteger(value)) return String(BigInt(value as number));
  if (typeof value === "number" && !Number.isFinite(value)) return Number.isNaN(value) ? "nan" : "inf";
  if (value instanceof Date) return { ms: value.getTime() };
  if (value instanceof Uint8Array) return { hex: value.toHex() };
  if (Array.isArray(value)) return value.map(canonical);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, canonical(part)]));
}

function rowsOf(rows: readonly unknown[]): unknown[] {
  return (rows.map(canonical) as { id: string }[]).sort((a, b) => Number(a.id) - Number(b.id));
}

Deno.test(`A Bag reads what DuckDB reads, or names the option that it needs (seed ${SEED})`, async () => {
  using folder = new Folder();
  await using client = await Client.connect(undefined, { nWorkers: 1, silenceLogs: "critical" });
  const readers = { parquet: readParquet, csv: readCsv, ndjson: readNdjson, json: readJson };
  const cases = await python("write", folder.path, String(SEED), String(RUNS));
  let refusals = 0;
  for (const { name, format, path, options, mayFail, rows } of cases) {
    const read = readers[format as "ndjson"];
    const got = await read(client, path, { ...options, blockSize: 2000 }).toArray().catch(String);
    if (typeof got !== "string") {
      assertEquals(got.length, rows.length, `${name} in ${path}`);
      rowsOf(got).forEach((row, i) => assertEquals(row, rows[i], `${name} in ${path}`));
      const types = got.flatMap((row) =>
        Object.entries(row as object).flatMap(([key, value]) =>
          value === null ? [] : `${key} ${typeof value}`
        )
      );
      if (format === "parquet") {
        assertEquals(
          new Set(types).size,
          new Set(types.map((one) => one.split(" ")[0])).size,
        );
      }
    } else {
      assert(mayFail, `${name}: ${got}`);
      assertMatch(got, /\{ (?:decimal|quote|escape): |option delimiter/);
      refusals++;
    }
  }
  assert(refusals < RUNS / 10, `${refusals} refusals`);
});

const moments = fc.date({ min: new Date("1950"), max: new Date("2200"), noInvalidDate: true });
const days = fc.integer({ min: -5000, max: 50_000 }).map((day) => new Date(day * 86_400_000));
const words = fc.constantFrom("Oslo", "Zoë", "a,b", 'say "hi"', "two\nlines", "a/b=c", "50%", "😀");
/** For each type in `columns`: its values, and its type in DuckDB if CSV has it. */
const TYPES: Readonly<Record<string, readonly [fc.Arbitrary<unknown>, string?]>> = {
  "string?": [words, "VARCHAR"],
  "number?": [fc.double({ min: -1e9, max: 1e9, noNaN: true }), "DOUBLE"],
  "bigint?": [fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), "BIGINT"],
  "boolean?": [fc.boolean(), "BOOLEAN"],
  "date?": [moments, "TIMESTAMPTZ"],
  "bytes?": [fc.uint8Array()],
  "int32?": [fc.integer()],
  "day?": [days],
  "decimal(30,2)?": [fc.integer().map((cents) => cents / 100)],
  "string?[]?": [fc.array(fc.option(words), { maxLength: 3 })],
};

const outputs = fc.constantFrom("parquet", "inferred", "csv").chain((kind) =>
  fc.subarray(Object.keys(TYPES).filter((type) => kind === "parquet" || TYPES[type]?.[1]), { minLength: 1 })
    .chain((types) =>
      fc.record({
        kind: fc.constant(kind),
        types: fc.constant(types),
        layout: fc.constantFrom({}, { singleFile: true }, { partitionBy: ["key"] }),
        rows: fc.array(
          fc.tuple(
            words,
            ...types.map((type) => {
              const [values] = TYPES[type] ?? [];
              // pyarrow takes the types of a CSV folder from its first file.
              return kind === "csv" ? values : fc.option(values as fc.Arbitrary<unknown>, { freq: 2 });
            }) as fc.Arbitrary<unknown>[],
          ),
          { minLength: 1, maxLength: 8 },
        ),
      })
    )
);

Deno.test(`DuckDB and pyarrow read what a Bag writes (seed ${SEED})`, async () => {
  using folder = new Folder();
  await using client = await Client.connect(undefined, { nWorkers: 1 });
  const cases = [];
  const sample = gateSample(await fc.sample(outputs, { seed: SEED, numRuns: RUNS / 3 }), 3);
  for (const [i, { kind, types, layout, rows: lists }] of sample.entries()) {
    const named = <T>(values: readonly T[]) =>
      Object.fromEntries(values.map((value, at) => [`c${at}`, value]));
    const rows = lists.map(([key, ...values], id) => ({ id, key, ...named(values) }));
    const [bag, path] = [from(client, rows, { partitions: 3 }), `${folder.path}/${i}`];
    const columns = { id: "int32", key: "string", ...named(types) } as ParquetColumns;
    if (kind === "csv") await bag.writeCsv(path, layout);
    else await bag.writeParquet(path, { ...layout, ...kind === "parquet" && { columns } });
    const format = kind === "csv" ? "csv" : "parquet";
    const singleFile = "singleFile" in layout;
    cases.push({
      format,
      path,
      singleFile,
      types: named(types.map((type) => TYPES[type]?.[1])),
      rows: rowsOf(rows),
    });
    const own = format === "csv"
      ? readCsv(client, path, { columns: { ...columns, id: "number" } as never })
      : readParquet(client, path);
    assertEquals(rowsOf(await own.toArray()), rowsOf(rows), path);
  }
  const read = await python("read", folder.file("cases.json", JSON.stringify(cases)));
  cases.forEach(({ format, rows }, i) =>
    assertEquals(read[i], { DuckDB: rows, pyarrow: rows }, `${format} ${i}`)
  );
});
