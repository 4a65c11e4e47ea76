import { assertEquals, assertMatch } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { errorReply } from "../../protocol/values/errors/remote_error.ts";
import { captureLog } from "../../tests/support/logs.ts";
import { UnobservedFailureLog } from "./unobserved_failures.ts";

Deno.test("UnobservedFailureLog counts each distinct stack separately, and logs again after a minute", () => {
  let now = 0;
  const log = new UnobservedFailureLog({ now: () => now });
  const usual = errorReply(new RangeError("no"));
  const add = (key: string, { exception } = usual) =>
    captureLog(() => log.add({ key: key as Key, exception, blame: undefined })).join("\n");
  for (let i = 0; i < 5; i++) assertMatch(add(`load-${i}`), /never checked/);
  assertMatch(add("load-5"), /"load" with RangeError are counted instead of logged/);
  assertEquals(add("other-6"), "");
  assertMatch(add("load-8", errorReply(new RangeError("no"))), /never checked/);
  now = 60_000;
  assertMatch(add("load-7"), /not logged: 2 of "load" with RangeError\n.*"load-7" failed/);
  assertEquals(captureLog(() => log.flush()), []);
});

Deno.test("UnobservedFailureLog logs a limited number of failures, even if each has another stack", () => {
  const log = new UnobservedFailureLog({ now: () => 0 });
  const lines = captureLog(() => {
    for (let i = 0; i < 100; i++) {
      const { exception } = errorReply(Object.assign(new Error(), { stack: `Error\n    at walk.ts:${i}:1` }));
      log.add({ key: `walk-${i}` as Key, exception, blame: undefined });
    }
  });
  assertEquals(lines.filter((line) => line.includes("never checked")).length, 25);
});
