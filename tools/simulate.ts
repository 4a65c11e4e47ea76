/** Entry point of `deno task simulate [clusters|programs]`: randomized runs that a seed repeats. */

import { dispatch, program, runSubcommand } from "./common/subcommands.ts";

/** The kinds of simulation, by name. */
export const SIMULATIONS = {
  clusters: program(
    "tools/simulate/clusters.ts",
    "Whole clusters in virtual time, with injected faults",
  ),
  programs: program(
    "tools/simulate/programs.ts",
    "Random client programs that cancel, release and resubmit",
  ),
} as const;

if (import.meta.main) {
  Deno.exitCode = await dispatch({
    task: "simulate",
    summary: "Without a name, simulates clusters. `deno task simulate NAME --help` lists the options.",
    subcommands: SIMULATIONS,
    runDefault: (args) => runSubcommand(SIMULATIONS.clusters, args),
  }, Deno.args);
}
