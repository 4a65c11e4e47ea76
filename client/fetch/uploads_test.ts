import { assertEquals } from "@std/assert";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../messages/common.ts";
import { Uploads, UPLOADS_MAX } from "./uploads.ts";

Deno.test("Uploads that wait fail with one that times out, unless its caller gave up", async () => {
  for (const signal of [undefined, AbortSignal.abort()]) {
    const uploads = new Uploads();
    const worker = "tcp://127.0.0.1:1" as Address;
    const late = () => uploads.inTurn(worker, () => Promise.reject(new TimeoutError("late")), signal);
    const first = Promise.allSettled(Array.from({ length: UPLOADS_MAX }, late));
    const last = uploads.inTurn(worker, () => Promise.resolve("taken"), undefined).catch(String);
    await first;
    assertEquals(await last, signal === undefined ? "TimeoutError: late" : "taken");
  }
});
