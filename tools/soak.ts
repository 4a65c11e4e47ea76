/** Entry point of `deno task soak [workers|scheduler]`: faults in a cluster of real processes. */

import { dispatch, program, runSubcommand } from "./common/subcommands.ts";

const SOAKS = {
  workers: program("tools/soak/workers.ts", "Kills, stops and disconnects workers for minutes"),
  scheduler: program("tools/soak/scheduler.ts", "Kills and restarts a scheduler that has a journal"),
} as const;

Deno.exitCode = await dispatch({
  task: "soak",
  summary: "Without a name, the faults hit workers. `deno task soak NAME --help` lists the options.",
  subcommands: SOAKS,
  runDefault: (args) => runSubcommand(SOAKS.workers, args),
}, Deno.args);
