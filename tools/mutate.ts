/**
 * Mutation testing: makes small changes (mutants) to the code, one at a time, and checks that the tests in
 * the same folder fail.
 *
 * `deno task mutate [--count N | --all] [--seed N] [--folder FOLDER] [--least PERCENT] [--jobs N]
 * [--longest MS]`
 */

import { wholeNumber } from "../cli/flags.ts";
import { runCampaign } from "./mutate/campaign.ts";
import { score, survivors, table } from "./mutate/report.ts";
import { root } from "./common/package.ts";
import { toolFlags } from "./common/flags.ts";
import { printLine } from "./common/run.ts";

/** The folders that are mutated by default: state machines, and code that parses input from peers. */
const FOLDERS = ["protocol", "security/x509", "scheduler/state", "worker/state", "client/state"];

const { text, on } = toolFlags(Deno.args, {
  count: { type: "string", value: "N", help: "Number of mutants [1000]" },
  all: { type: "boolean", help: "Every mutant" },
  seed: { type: "string", value: "N", help: "Seed of the sample [1]" },
  folder: { type: "string", value: "FOLDER", help: "Mutate only this folder" },
  least: { type: "string", value: "PERCENT", help: "Fail below this score [85]" },
  jobs: { type: "string", value: "N", help: "Number of processes that run tests [2]" },
  longest: { type: "string", value: "MS", help: "Leave out tests that take longer [5000]" },
});
const least = wholeNumber("least", text["least"] ?? "85", 0, 100);
const folders = text["folder"] === undefined ? FOLDERS : [text["folder"]];
const judged = await runCampaign({
  root,
  folders,
  count: on["all"] === true ? Infinity : wholeNumber("count", text["count"] ?? "1000", 1, 2 ** 31),
  seed: wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31),
  jobs: wholeNumber("jobs", text["jobs"] ?? "2", 1, 64),
  longest: wholeNumber("longest", text["longest"] ?? "5000", 1, 2 ** 31),
  log: printLine,
});
const left = survivors(judged);
printLine(
  `\n${left.length} that no test notices:\n${left.join("\n")}\n\n${table(judged, folders)}`,
);
if (100 * score(judged) < least) Deno.exitCode = 1;
