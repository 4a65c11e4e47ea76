import { assertEquals, assertThrows } from "@std/assert";
import { annotationsOf, checkTaskOptions } from "./task_options.ts";

Deno.test("annotationsOf keeps a snapshot of user annotations in a separate field", () => {
  const annotations = { team: "risk", run: { id: 7, tags: ["a", null, true] } };
  const given = annotationsOf({ priority: 1, annotations });
  annotations.run.tags.push("later");
  assertEquals(given, { priority: 1, own: { team: "risk", run: { id: 7, tags: ["a", null, true] } } });
  assertEquals(annotationsOf({ annotations: {} }), {});
});

Deno.test("checkTaskOptions refuses annotations that are not JSON, are too large, or use reserved names", () => {
  const circle: Record<string, unknown> = {};
  circle["self"] = circle;
  const wrong: Readonly<Record<string, unknown>>[] = [
    { when: new Date() },
    { size: 1n },
    { share: NaN },
    { nothing: undefined },
    { text: "\ud800" },
    { text: "x".repeat(10_000) },
    { retries: 1 },
    { resources: { GPU: 1 } },
    circle,
  ];
  for (const annotations of wrong) {
    assertThrows(
      () => checkTaskOptions({ annotations }),
      TypeError,
      '"annotations" of Client.with must be an object',
    );
  }
  checkTaskOptions({ annotations: { text: "x".repeat(9000), list: [[1.5], {}] } });
});
