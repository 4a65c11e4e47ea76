/** The client's command line: dispatches to the subcommands that inspect a cluster. */

import { printText, type RunningRole, VERSION } from "./program/run_as_process.ts";
import type { Subcommand } from "./commands/subcommand.ts";
import { commandGroup } from "./commands/command_group.ts";
import { CACHE } from "./commands/cache.ts";
import { CHECK } from "./commands/check_connection.ts";
import { DASHBOARD } from "./commands/dashboard.ts";
import { DUMP } from "./commands/dump.ts";
import { EXPLAIN } from "./commands/explain.ts";
import { JOB } from "./commands/job/job.ts";
import { LOGS } from "./commands/logs.ts";
import { PROFILE } from "./commands/profile.ts";
import { REVOKE } from "./commands/revoke.ts";
import { STORY } from "./commands/story.ts";
import { STATUS } from "./commands/status.ts";
import { TOKENS } from "./commands/tokens.ts";
import { TOP } from "./commands/top.ts";

/** Commands by name. The `dask` command has them too. */
export const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  status: STATUS,
  job: JOB,
  check: CHECK,
  explain: EXPLAIN,
  story: STORY,
  logs: LOGS,
  profile: PROFILE,
  top: TOP,
  dashboard: DASHBOARD,
  dump: DUMP,
  cache: CACHE,
  tokens: TOKENS,
  revoke: REVOKE,
};

/** Runs a client subcommand. Only commands that run until interrupted return a `RunningRole`. */
export async function runClient(args: readonly string[]): Promise<RunningRole | undefined> {
  if (args[0] === "--version") return void printText(`${VERSION}\n`);
  return await commandGroup("client", SUBCOMMANDS, args);
}
