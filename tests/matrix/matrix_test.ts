/** A pairwise subset of the TLS test matrix; `deno task test matrix` runs all combinations. */

import { assert, assertEquals } from "@std/assert";
import { gateSample } from "../../tools/common/commit_sample.ts";
import {
  allCases,
  type Case,
  isLibrary,
  isProgram,
  pairwise,
  testedCases,
  titleOf,
} from "../support/matrix/cases.ts";
import { KINDS } from "../support/matrix/expected.ts";
import { Matrix } from "../support/matrix/run.ts";

Deno.test("pairwise chooses few cases, which cover every value of each field", () => {
  const all = allCases(true).filter(isLibrary);
  const chosen = pairwise(all);
  assert(chosen.length * 10 < all.length, `${chosen.length} of ${all.length}`);
  assertEquals(new Set(chosen.map(({ kind }) => kind.name)), new Set(all.map(({ kind }) => kind.name)));
  assertEquals(new Set(chosen.map(({ key }) => key)), new Set(["ec", "rsa", "ed25519"]));
  assertEquals(new Set(chosen.flatMap(({ parties }) => Object.values(parties))).size, 4);
});

Deno.test("pairwise adds the pairs that the tested cases do not cover, which are those with Python", () => {
  const [all, tested] = [allCases(true).filter(isLibrary), testedCases()];
  const rest = pairwise(all, tested);
  assert(rest.every(({ parties }) => Object.values(parties).includes("python")));
  assert(rest.length > 0);
  assertEquals(pairwise(all, [...tested, ...rest]), []);
});

Deno.test("allCases runs scheduler, worker and client as programs with every certificate kind that flags can specify", () => {
  const programs = allCases(false).filter(isProgram);
  const unnameable = ["PEM texts in memory", "forged key", "forged key, v1"];
  for (
    const [role, odd] of [["scheduler", "listener"], ["worker", "dialler"], ["client", "dialler"]] as const
  ) {
    const tried = programs.filter((one) => one.odd === odd && one.roles[odd] === role);
    const kinds = new Set([...tried.map(({ kind }) => kind.name), ...unnameable]);
    assertEquals(kinds, new Set(KINDS.map(({ name }) => name)), role);
  }
});

/** Whether our end decides the outcome: by refusing to start, or else by verifying the other end. */
function isOursToDecide({ kind, odd, parties }: Case): boolean {
  const verifier = odd === "dialler" ? "listener" : "dialler";
  return parties[kind.start === undefined ? verifier : odd] === "ours";
}

/**
 * Returns the cases that the gate runs: one for every kind at each end, if possible one that our end decides,
 * and a tenth of all. Outside of the gate, it returns all.
 */
function sampleForGate(cases: readonly Case[]): readonly Case[] {
  const groups = Map.groupBy(cases, ({ kind, odd }) => `${kind.name} at the ${odd}`);
  const ofEachGroup = [...groups.values()].flatMap((group) => {
    const candidates = group.some(isOursToDecide) ? group.filter(isOursToDecide) : group;
    return gateSample(candidates, candidates.length);
  });
  const chosen = new Set([...ofEachGroup, ...gateSample(cases, 10)]);
  return cases.filter((one) => chosen.has(one));
}

Deno.test("Connections with every kind of certificate and file, to every peer, have the outcome in the table", async () => {
  const all = testedCases();
  const cases = sampleForGate(all);
  assertEquals(new Set(cases.map(({ kind }) => kind.name)), new Set(all.map(({ kind }) => kind.name)));
  await using matrix = await Matrix.start(undefined);
  const results = await matrix.run(cases);
  assertEquals(results.length, cases.length);
  assertEquals(
    results.flatMap(({ case: one, differences }) => differences.map((what) => `${titleOf(one)}: ${what}`)),
    [],
  );
});
