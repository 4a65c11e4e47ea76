/** The `dask job COMMAND` group: dispatches to the commands that submit, inspect and cancel jobs. */

import { commandGroup } from "../command_group.ts";
import type { Subcommand } from "../subcommand.ts";
import { INPUTS, REPLAY } from "./kept_tasks.ts";
import { LOGS } from "./logs.ts";
import { CANCEL, LIST, SHOW } from "./records.ts";
import { SUBMIT } from "./submit.ts";

const JOB_COMMANDS: Readonly<Record<string, Subcommand>> = {
  submit: SUBMIT,
  list: LIST,
  show: SHOW,
  logs: LOGS,
  inputs: INPUTS,
  replay: REPLAY,
  cancel: CANCEL,
};

/** The `job` command. */
export const JOB: Subcommand = {
  about: "Running and past jobs: their state, counts, errors and output",
  run: (args) => commandGroup("job", JOB_COMMANDS, args),
};
