/**
 * The command lines that `dask sql` refuses before it needs a cluster. `tests/table/queries/command.ts` runs
 * it.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { Folder } from "../../../tests/support/files/files.ts";
import { UsageError } from "../../flags/flags.ts";
import { parseColumns } from "./columns.ts";
import { runSql } from "./sql.ts";

Deno.test("runSql says what is wrong with a command line", async () => {
  using folder = new Folder();
  folder.file("mixed/a.csv", "");
  folder.file("mixed/b.parquet", "");
  const utf16 = folder.file("wide.sql", new Uint8Array([0xff, 0xfe, 0x31, 0]));
  const csv = ["from t", "--table", "t.csv"];
  const cases: [string[], string][] = [
    [[" "], "the statement is empty"],
    [["select", "1", "from", "t"], '"from" is not expected'],
    [["select 1", "--file", utf16], '"select 1" is not expected'],
    [["--file", utf16], "can't be read as UTF-8"],
    [["from t", "--table", "*.csv"], 'needs a name for these files: "NAME=*.csv"'],
    [["from t", "--table", `t=${folder.path}/mixed`], "don't show one format"],
    [["from t", "--table", `t=${folder.path}/none`], "has no files"],
    [["from t", "--table", "t.parquet", "--types", "t=a int"], "leave out --types"],
    [[...csv, "--types", "t=a int", "--columns", "t=b int"], 'either "columns"'],
    [["from t", "--table", "t.parquet", "--columns", "t=a int"], "leave out --columns"],
    [[...csv, "--columns", "u=a int"], 'is for "u", but no --table'],
    [[...csv, "--columns", "a int"], "must begin with a table's name"],
    [[...csv, "--columns", "t=a int, b"], 'got "b"'],
    [[...csv, "--columns", "t=a int, a int"], '"a" twice'],
    [[...csv, "--columns", "t=a money"], '"money" is not a type for the column "a"'],
    [[...csv, "--option", "t.skiplines=2"], "skipLines"],
    [[...csv, "--format", "csv"], "--format needs --output"],
    [[...csv, "--output", "a.csv", "--format", "parquet"], "means csv"],
    [[...csv, "--output", "a", "--explain"], "leave out --output"],
  ];
  for (const [args, message] of cases) await assertRejects(() => runSql(args), UsageError, message);
});

Deno.test("parseColumns reads quoted names, lists and the types that readers' errors suggest", () => {
  assertEquals(
    parseColumns(' "a, ""b""" Decimal (9, 2) ,tags text[], at instant(ns), day date,', "columns"),
    {
      'a, "b"': "decimal(9,2)?",
      tags: "string?[]?",
      at: "instant(ns)?",
      day: "day?",
    },
  );
});
