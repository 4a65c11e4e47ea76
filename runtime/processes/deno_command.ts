/** Spawns child processes on Deno, also under a restricted `--allow-run`. */

import { getLogger, logOnce } from "../config/logging.ts";

const logger = getLogger("distributed.processes");

/** The variables of the dynamic linker that Deno names in its refusal. */
const LINKER_VARIABLE = /\b(?:DY)?LD_\w+/g;

/**
 * Spawns a process. With `--allow-run=PROGRAM`, Deno refuses to pass on variables such as `LD_LIBRARY_PATH`,
 * which could make the program run other code, and asks that they be unset. So the inherited ones are
 * cleared, with a warning.
 *
 * @throws As `Deno.Command.spawn`.
 */
export function spawnCommand(program: string, options: Deno.CommandOptions): Deno.ChildProcess {
  try {
    return new Deno.Command(program, options).spawn();
  } catch (error) {
    // Only the error can name the variables, because listing them needs `--allow-env`.
    const names = error instanceof Deno.errors.NotCapable ? error.message.match(LINKER_VARIABLE) : null;
    if (names === null) throw error;
    const env = { ...Object.fromEntries(names.map((name) => [name, ""])), ...options.env };
    const child = new Deno.Command(program, { ...options, env }).spawn();
    logOnce(
      `"${program}" runs without ${names.join(", ")}: Deno passes such variables only with an unrestricted ` +
        "--allow-run",
      (line) => logger.warning(line),
    );
    return child;
  }
}
