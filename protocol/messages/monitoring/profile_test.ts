import { assertEquals } from "@std/assert";
import { mergeProfiles, NO_PROFILE, type Profile } from "./profile.ts";

function call(identifier: string, count: number, ...below: Profile[]): Profile {
  const description = { filename: "", name: "", line_number: 0, line: "" };
  const children = Object.fromEntries(below.map((child) => [child.identifier, child]));
  return { identifier, count, description, children };
}

Deno.test("mergeProfiles adds up the samples of the same calls, at every depth", () => {
  const one = call("root", 3, call("f", 3, call("g", 1)));
  const other = call("root", 7, call("f", 2, call("g", 2)), call("h", 5));
  assertEquals(mergeProfiles([one, other]), call("root", 10, call("f", 5, call("g", 3)), call("h", 5)));
});

Deno.test("NO_PROFILE is a root without samples, and the result of merging no profiles", () => {
  assertEquals([NO_PROFILE, mergeProfiles([])], [call("root", 0), call("root", 0)]);
});
