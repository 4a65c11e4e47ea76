/** Every flag that Dask's command lines have, as recorded from them, is known here by its name. */

import { assert, assertMatch, assertThrows } from "@std/assert";
import { loadVectors } from "../tests/support/protocol/vectors.ts";
import { type Flags, parseFlags, UsageError } from "./flags/flags.ts";
import { SCHEDULER_FLAGS } from "./scheduler.ts";
import { WORKER_FLAGS } from "./worker.ts";

const COMMANDS: Readonly<Record<string, Flags>> = { scheduler: SCHEDULER_FLAGS, worker: WORKER_FLAGS };

for (const { command, flag, off, takes_value: takesValue } of loadVectors("flags")) {
  const flags = COMMANDS[String(command)] ?? {};
  const name = String(flag).slice(2);
  Deno.test(`${String(command)} ${String(flag)} is accepted, or refused by name with the reason`, () => {
    const known = flags[name];
    assert(known !== undefined);
    const given = takesValue === true ? [String(flag), "x"] : [String(flag)];
    if (known.refused === undefined) {
      parseFlags(given, flags);
    } else {
      const { message } = assertThrows(() => parseFlags(given, flags), UsageError);
      assertMatch(message, new RegExp(`^${String(flag)} can't be used: .+`));
    }
    for (const negated of off as readonly string[]) parseFlags([negated], flags);
  });
}
