import process from "node:process";
import { assertEquals, assertRejects } from "@std/assert";
import type { Listener } from "../../comm/core/comm.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { contactOf } from "./addresses.ts";

/** Makes DNS look-ups hang. A real look-up cannot be aborted, and would finish during a later test. */
function silentResolver(): Disposable & { readonly asked: readonly string[] } {
  const resolver = Reflect.get(process, "binding")("cares_wrap");
  const { getaddrinfo } = resolver;
  const asked: string[] = [];
  resolver.getaddrinfo = (_request: unknown, name: string) => void asked.push(name);
  return { asked, [Symbol.dispose]: () => resolver.getaddrinfo = getaddrinfo };
}

Deno.test("contactOf waits for DNS no longer than deathTimeout", async () => {
  using resolver = silentResolver();
  const contactAddress = "tls://localhost:9000";
  const clock = new ManualClock();
  const late = contactOf({} as Listener, { contactAddress, deathTimeout: "3s" }, clock);
  clock.expire();
  await assertRejects(() => late, TimeoutError, `"${contactAddress}": no answer within 3 s`);
  const caller = new AbortController();
  const given = contactOf({} as Listener, { contactAddress, signal: caller.signal }, clock);
  caller.abort(new RangeError("enough"));
  await assertRejects(() => given, RangeError, "enough");
  assertEquals(resolver.asked, ["localhost", "localhost"]);
});
