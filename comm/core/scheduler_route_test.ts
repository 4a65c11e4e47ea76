import { assertEquals } from "@std/assert";
import type { Address } from "../../protocol/messages/types/common.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { knock } from "./knock.ts";
import { dialKnownFirst, SchedulerRoute } from "./scheduler_route.ts";

const NAMED = "tls://scheduler.invalid:8786" as Address;

function routeTo(peerAddress: Address, peerIp: string | undefined, closed = false): SchedulerRoute {
  const route = new SchedulerRoute();
  route.follow({ peerAddress, peerIp, closed });
  return route;
}

Deno.test("SchedulerRoute knows the IP address of its stream's peer alone, while that lasts", () => {
  for (const ip of ["10.0.0.5", "fd00::5"]) assertEquals(routeTo(NAMED, ip).ipOf(NAMED), ip);
  for (const ip of [undefined, "", "fe80::5"]) assertEquals(routeTo(NAMED, ip).ipOf(NAMED), undefined);
  assertEquals(routeTo(NAMED, "10.0.0.5", true).ipOf(NAMED), undefined);
  assertEquals(routeTo(NAMED, "10.0.0.5").ipOf("tls://worker.invalid:8786" as Address), undefined);
});

Deno.test("SchedulerRoute leaves it to the name if only that is allowed", {
  permissions: { net: ["scheduler.invalid"] },
}, () => {
  assertEquals(routeTo(NAMED, "10.0.0.5").ipOf(NAMED), undefined);
});

Deno.test("dialKnownFirst turns to the name if the IP address takes no links", async () => {
  const dial = (host: string) =>
    host === "10.0.0.5" ? Promise.reject(new Error("refused")) : Promise.resolve({ host, abort() {} });
  const { signal } = new AbortController();
  assertEquals((await dialKnownFirst("10.0.0.5", "name", dial, { signal })).host, "name");
  assertEquals((await dialKnownFirst("10.0.0.6", "name", dial, { signal })).host, "10.0.0.6");
});

Deno.test("dialKnownFirst turns to the name if the IP address is silent, and a probe does so sooner", async () => {
  const dial = (host: string) =>
    host === "name" ? Promise.resolve({ host, abort() {} }) : new Promise<never>(() => {});
  for (const [isProbe, milliseconds] of [[false, 1500], [true, 300]] as const) {
    const clock = new ManualClock();
    const link = dialKnownFirst("10.0.0.5", "name", dial, {
      signal: new AbortController().signal,
      isProbe,
      clock,
    });
    assertEquals([...clock.timers.values()], [milliseconds]);
    clock.expire();
    assertEquals((await link).host, "name");
  }
});

Deno.test("knock finds a scheduler by its route", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = `tls://scheduler.invalid:${listener.addr.port}` as Address;
  await knock(address, AbortSignal.timeout(30_000), routeTo(address, "127.0.0.1"));
});
