import { assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../internal/assert.ts";
import { InvalidTransition, Story } from "./story.ts";

const NAMES = ["none", "new", "old"] as const;

function told(length: number): Story<typeof NAMES[number]> {
  const story = new Story(NAMES, length);
  story.add("x", 1, 2, 2, "first", 0.5);
  story.add("y", 1, 2, 1, "second", 1);
  story.add("x", 2, 0, 2, "second", 1.5, "was looked at");
  return story;
}

Deno.test("Story returns the entries of a task, of a stimulus, or all, oldest first", () => {
  const story = told(10);
  assertEquals(story.of("x").map((entry) => entry.stimulusId), ["first", "second"]);
  assertEquals(story.of("second").map((entry) => entry.key), ["y", "x"]);
  assertEquals(story.of().map((entry) => entry.time), [0.5, 1, 1.5]);
  assertEquals(story.since(2).map((entry) => entry.event), ["was looked at"]);
  assertEquals(story.count, 3);
});

Deno.test("Story keeps the latest entries", () => {
  const story = told(2);
  assertEquals(story.of().map((entry) => entry.time), [1, 1.5]);
  assertEquals(story.since(0).length, 2);
  assertEquals(story.count, 3);
  assertThrows(() => new Story(NAMES, 0), AssertionError, "must be at least 1");
});

Deno.test("Story records both the requested and the resulting state", () => {
  const [entry] = told(10).of("y");
  assertEquals([entry?.start, entry?.recommended, entry?.finish], ["new", "old", "new"]);
  assertEquals(told(10).text("y"), "  1 transition: new → new, not old (second)");
  assertEquals(
    told(10).text("x"),
    "  0.5 transition: new → old (first)\n  1.5 was looked at: old → old (second)",
  );
});

Deno.test("InvalidTransition includes the task's story", () => {
  const error = new InvalidTransition("x", "new", "old", "there is no such transition", told(10).text("y"));
  assertEquals(
    error.message,
    `Cannot move task "x" from "new" to "old": there is no such transition. Story:\n` +
      "  1 transition: new → new, not old (second)",
  );
});

Deno.test("Story reconstructs each transition's recommendations, at any nesting depth", () => {
  const story = new Story(NAMES, 10);
  const add = (key: string, before: number, after: number, cause = "s") =>
    story.add(key, 1, 2, 2, cause, 0, undefined, before, after);
  add("a", 0, 3); // recommends b, c and one that was taken back
  add("c", 1, 2);
  add("d", 1, 1);
  add("b", 0, 1);
  add("e", 0, 1);
  add("f", 0, 0, "another");
  const told = story.withRecommendations().map((
    { key, recommendations },
  ) => [key, Object.keys(recommendations)]);
  assertEquals(told, [["a", ["c", "b"]], ["c", ["d"]], ["d", []], ["b", ["e"]], ["e", []], ["f", []]]);
  assertEquals(
    story.withRecommendations(new Set(["b", "f"])).map(({ recommendations }) => ({ ...recommendations })),
    [
      { e: "old" },
      {},
    ],
  );
});

Deno.test("Story keeps each entry's cause when its ring buffer wraps around", () => {
  for (const length of [1, 2, 5]) {
    const story = new Story(["none"], length);
    const added: unknown[] = [];
    for (let i = 0; i < 60; i++) {
      const [stimulus, time, event] = [`s${Math.floor(i / 5)}`, Math.floor(i / 7), `e${i < 40 ? 0 : i}`];
      story.add("x", 0, 0, 0, stimulus, time, event);
      added.push([stimulus, time, event]);
      assertEquals(story.of().map((one) => [one.stimulusId, one.time, one.event]), added.slice(-length));
    }
  }
});
