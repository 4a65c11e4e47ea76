/** `dask sql` as a process, on a cluster that it starts and on one with TLS. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { gzipSync } from "node:zlib";
import { inTermsOfFlags } from "../../../cli/commands/sql/advice.ts";
import { tablesOf } from "../../../cli/commands/sql/inputs.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import { Security } from "../../../mod.ts";
import type { JobSummary } from "../../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { query, readParquet } from "../../../table.ts";
import { Certificates } from "../../support/clusters/certificates.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { roleCommand, runToEnd, TestProcess } from "../../support/processes.ts";
import { openReference } from "../../support/table/reference.ts";

const cellsOf = (text: string) => text.split("\n").slice(2, -1).map((line) => line.trim().split(/ {2,}/));

Deno.test("dask sql without an address starts a cluster, and reads each format by its ending", async () => {
  using folder = new Folder();
  using duckdb = await openReference();
  await duckdb.rows(
    `copy (select i as id, i % 2 as shop, 2024 as year from range(4) t(i))
    to '${folder.path}/orders' (format parquet, partition_by (year))`,
  );
  folder.file("shops.csv.gz", gzipSync("shop;City Name;opened\n0;Oslo;31.01.2020\n1;Lima;\n"));
  folder.file("a.jsonl", '{"id": 0, "net": 0.10}\n{"id": 1, "net": 2}\n');
  folder.file("b.jsonl", '{"id": 2, "net": 1000.25}\n{"id": 3}\n');
  const ran = await runToEnd({
    cwd: folder.path,
    env: { TMPDIR: folder.path }, // a worker logs the scratch folders of others that it removes
    command: roleCommand(
      "dask.ts",
      [
        "sql",
        `-- by city\nselect "City Name", sum(net) as "2024", opened from orders join shops using (shop)
      join prices using (id) group by all order by 2 desc;`,
        ...["--table", "orders=orders/year=2024", "--table", "shops.csv.gz"],
        ...["--table", "prices=a.jsonl", "--table", "prices=b*.jsonl"],
        ...["--types", "prices=net DECIMAL(9, 2)"],
      ],
      ["--no-lock", "--allow-write", "--allow-ffi"],
    ),
  });
  const lines = [
    "City Name     2024  opened",
    "─────────  ───────  ──────────",
    "Oslo       1000.35  2020-01-31",
    "Lima          2.00  NULL",
  ];
  assertEquals(ran, { code: 0, stdout: `${lines.join("\n")}\n`, stderr: "" });
});

Deno.test("dask sql on a given cluster", async (t) => {
  using folder = new Folder();
  using duckdb = await openReference();
  await using certificates = await Certificates.make(await Security.temporary());
  await using cluster = await startCluster({ securityOf: () => Promise.resolve(certificates.security) });
  await using pool = new ConnectionPool(await loadCommOptions(certificates.security, "client"));
  const { address } = cluster.scheduler;
  const command = (args: string[], more: string[] = []) =>
    roleCommand("dask.ts", ["sql", ...args, address, ...certificates.flags("client")], more);
  const sql = (...args: string[]) => runToEnd({ command: command(args), cwd: folder.path });
  const rows = async (...args: string[]) => {
    const { code, stdout, stderr } = await sql(...args);
    assertEquals([code, stderr], [0, ""]);
    return stdout;
  };
  await duckdb.rows(
    `copy (select i as id, i % 3 as k from range(300000) t(i))
    to '${folder.path}/numbers' (format parquet, partition_by (k))`,
  );
  const numbers = ["--table", "numbers"];

  await t.step("prints every digit of each type, from stdin", async () => {
    const values = [
      ["170141183460469231731687303715884105727", "hugeint"],
      ["-12345678901234567890.123456789012345678", "decimal(38,18)"],
      ["0.30000000000000004", "double"],
      ["2024-01-01 00:00:00.123456789", "timestamp_ns"],
      ["2024-01-01 00:00:00.000001+00", "timestamptz"],
      ["infinity", "date"],
      ["1 month 00:00:00.000001", "interval"],
      ["\\x00\\xFF", "blob"],
      ["0101", "bit"],
      ["[9007199254740993, NULL]", "bigint[]"],
      ['{"n":1.000000000000000000001}', "json"],
    ];
    await using process = new TestProcess({ command: command([]), stdin: "piped" });
    await process.write(`select ${values.map(([text, type], i) => `'${text}'::${type} as c${i}`)}`);
    await process.closeInput();
    await process.ended;
    assertEquals(cellsOf(process.stdout), [values.map(([text]) => text)], process.stderr);
  });

  await t.step("escapes control characters in names and values, from a file with a BOM", async () => {
    folder.file("odd.sql", `\uFEFFselect e'a\\nb' || chr(27) || '[2J\u202E' as "x\x07", 1 as __proto__\r\n`);
    const [head, , row] = (await rows("--file", "odd.sql")).split("\n").map((line) => line.split(/ +/));
    assertEquals([head, row], [["x\\u{7}", "__proto__"], ["a\\u{a}b\\u{1b}[2J\\u{202e}", "1"]]);
  });

  await t.step("prints only the header of a result without rows", async () => {
    assertEquals(await rows("select id from numbers where id < 0", ...numbers), "id\n──\n");
  });

  await t.step("prints a long result in order, with a heap that can't hold it", async () => {
    const statement = "select id, repeat('x', 200) || id as text from numbers order by id desc";
    const { code, stdout, stderr } = await runToEnd({
      command: command([statement, ...numbers], ["--v8-flags=--max-old-space-size=60"]),
      cwd: folder.path,
    });
    assertEquals(code, 0, stderr);
    const ids = cellsOf(stdout).map(([id]) => Number(id));
    assert(ids.length === 300_000 && ids.every((id, i) => id === 299_999 - i));
  });

  await t.step("ends quietly when its pipe is closed", async () => {
    const ran = await runToEnd({
      command: [
        "bash",
        "-o",
        "pipefail",
        "-c",
        '"$@" | head -1',
        "-",
        ...command(["from numbers", ...numbers]),
      ],
      cwd: folder.path,
    });
    assertEquals([ran.code, ran.stdout.trim().split(/ +/), ran.stderr], [0, ["id", "k"], ""]);
  });

  await t.step("cancels its job at SIGINT, and exits with 130", async () => {
    const path = folder.file("endless.sql", "select sum(hash(i)) from range(1e13::bigint) t(i)");
    await using process = new TestProcess({ command: command(["--file", path]) });
    const until = async (holds: (job: JobSummary) => boolean) => {
      for (;;) {
        const { jobs } = await pool.call(address, SCHEDULER_OPERATIONS.list_jobs, {
          state: null,
          offset: 0,
          limit: 100,
        });
        const job = jobs.find((job) => job.name === "endless.sql" && holds(job));
        if (job !== undefined) return job;
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    };
    await until(({ tasks }) => tasks.done > 0 && tasks.pending > 0);
    process.kill("SIGINT");
    assertEquals([await process.ended, process.stderr], [{ success: false, code: 130, signal: null }, ""]);
    const { state, exitCode, tasks } = await until(({ state }) => state !== "running");
    assert(state !== "lost" && tasks.cancelled > 0, `${state}, ${exitCode}`);
  });

  await t.step("--explain prints the text of explain()", async () => {
    const statement = "select k, count(*) from numbers group by k";
    const table = query(cluster.client, statement, {
      numbers: readParquet(cluster.client, `${folder.path}/numbers`),
    });
    assertEquals(
      await rows(statement, "--table", `${folder.path}/numbers`, "--explain"),
      `${await table.explain()}\n`,
    );
  });

  await t.step("--output writes a folder, or one file, and keeps the parts of others", async () => {
    const statement = "select id, id / 4 as quarter from numbers where id < 2 order by id";
    assertEquals(await rows(statement, ...numbers, "--output", "out"), "Wrote 2 rows\n");
    assertEquals(await duckdb.rows(`select quarter from '${folder.path}/out/*.parquet'`), [
      { quarter: 0 },
      { quarter: 0.25 },
    ]);
    await rows("from out", "--table", "out", "--output", "out.tsv");
    assertEquals(Deno.readTextFileSync(`${folder.path}/out.tsv`), "id\tquarter\n0\t0\n1\t0.25\n");
    const asCsv = [statement, ...numbers, "--output", "out", "--format", "csv"];
    assertMatch((await sql(...asCsv)).stderr, /pass --overwrite/);
    await rows(...asCsv, "--overwrite");
    assertEquals(await duckdb.rows(`select count(*) as n from '${folder.path}/out/*.csv'`), [{ n: 2n }]);
  });

  await t.step("names the line of a bad row, which --option can skip", async () => {
    folder.file("days.txt", "day\n01/02/2024\nsoon\n");
    const args = ["from days", "--table", "days.txt", "--columns", "days=day date"]
      .concat("--option", "days.format=csv", "--option", "days.dateFormat=MM/DD/YYYY");
    const failed = await sql(...args);
    assertEquals([failed.code, failed.stdout], [1, ""]);
    assertMatch(failed.stderr, /^dask: .*days\.txt, line 3: "soon".* pass --option days.badRows=skip\.\n$/);
    const skipped = await sql(...args, "--option", "days.badRows=skip");
    assertEquals(cellsOf(skipped.stdout), [["2024-01-02"]]);
    assertStringIncludes(skipped.stderr, "Skipped 1 bad row");
  });

  await t.step("has advice in terms of its own flags and tables", async () => {
    const [good, blank] = [folder.file("good/a.csv", "id\n1\n"), folder.file("blank.csv", "")];
    folder.file("bad/a.csv", "id\n1\n2,3\n");
    const phones = folder.file("phones.csv", "Mobile no\n912 345 678\n");
    const stray = folder.file("stray.csv", "id,net\n1,9\n2,100\n3,#DIV/0!\n");
    const bare = folder.file("bare.csv", "Oslo,1\nRome,2\n");
    const inputs = Object.entries({ x: good, "Y 1": `${folder.path}/bad/*.csv`, blank, phones, stray, bare })
      .map(([name, path]) => ({ name, paths: [path], format: "csv" as const, options: {} }));
    const cases: [statement: string, advice: string, output?: string][] = [
      ['from x, "Y 1"', ", pass --option 'Y 1.badRows=skip'."],
      ["from phones", `as text with --types 'phones="Mobile no" string'.`],
      ["from stray", `pass --option 'stray.nulls=["#DIV/0!"]'.`],
      ["from bare", "If it is a row, pass --option bare.header=false,"],
      ["from bare", "If it is the header, pass --option bare.header=true."],
      ["from blank", "Pass --columns"],
      ["describe x", "For the types of a table, select typeof(columns(*)) from it"],
      ["create table t as from x", "To store its rows, add --output PATH"],
      ["select current_setting('threads')", "Write the value into the statement"],
      ["from x where id = $1", "a statement can't have parameters"],
      ["from x", "To write one file, give it an ending such as .csv", blank],
    ];
    for (const [statement, advice, output = `${folder.path}/advice`] of cases) {
      const table = query(cluster.client, statement, tablesOf(cluster.client, inputs));
      const { message } = await assertRejects(() => table.writeCsv(output), Error);
      assertStringIncludes(inTermsOfFlags(message, inputs), advice);
    }
  });

  await t.step("refuses a wrong statement with exit code 2", async () => {
    const { code, stdout, stderr } = await sql("select nothing from numbers", ...numbers);
    assertEquals([code, stdout], [2, ""]);
    assertMatch(stderr, /^dask: .*"nothing"/);
    assertMatch(
      (await sql("from 'a.csv'")).stderr,
      /^dask: there is no table "a.csv".* --table NAME=PATH\n$/,
    );
  });
});
