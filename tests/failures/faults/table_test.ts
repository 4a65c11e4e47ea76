/** Each fault that was found in use has a test that would notice it again. */

import { assert, assertEquals } from "@std/assert";
import { root } from "../../../tools/common/package.ts";
import { CALLS } from "./calls.ts";
import type { Faults } from "./fault.ts";
import { LINKS } from "./links.ts";
import { PYTHON } from "./python.ts";
import { SECURITY } from "./security.ts";
import { SETTINGS } from "./settings.ts";
import { TASKS } from "./tasks.ts";
import { USE } from "./use.ts";

/** Kinds by the letter of their numbers. */
const KINDS: Readonly<Record<string, Faults>> = {
  S: SECURITY,
  L: LINKS,
  T: TASKS,
  C: CALLS,
  P: SETTINGS,
  M: PYTHON,
  U: USE,
};

/** Number of faults of each kind. */
const COUNTS: Readonly<Record<string, number>> = { S: 12, L: 6, T: 12, C: 6, P: 3, M: 3, U: 4 };

Deno.test("Every known fault has a row in the table", () => {
  for (const [letter, faults] of Object.entries(KINDS)) {
    const numbers = Array.from({ length: COUNTS[letter] ?? 0 }, (_, i) => `${letter}${i + 1}`);
    assertEquals(Object.keys(faults).sort(), numbers.sort());
  }
});

for (const [letter, faults] of Object.entries(KINDS)) {
  Deno.test(`faults of kind ${letter} are each guarded by tests that exist`, async () => {
    for (const [number, { tests }] of Object.entries(faults)) {
      assertEquals(number[0], letter, `${number} stands in the wrong file`);
      assert(tests.length > 0, `${number} has no test`);
      for (const [file, name] of tests) {
        const text = await Deno.readTextFile(new URL(file, root));
        assert(text.includes(name), `${number}: there is no test "${name}" in ${file}`);
      }
    }
  });
}
