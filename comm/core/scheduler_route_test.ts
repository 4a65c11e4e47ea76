import { assertEquals } from "@std/assert";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { probePort } from "./tcp_probe.ts";
import { dialKnownFirst, SchedulerRoute } from "./scheduler_route.ts";

const NAMED = "tls://scheduler.invalid:8786" as Address;

function routeTo(peerAddress: Address, peerIp: string | undefined, closed = false): SchedulerRoute {
  const route = new SchedulerRoute();
  route.follow({ peerAddress, peerIp, closed });
  return route;
}

Deno.test("SchedulerRoute returns an IP address only for its stream's peer, while the stream is open", () => {
  for (const ip of ["10.0.0.5", "fd00::5"]) assertEquals(routeTo(NAMED, ip).ipOf(NAMED), ip);
  for (const ip of [undefined, "", "fe80::5"]) assertEquals(routeTo(NAMED, ip).ipOf(NAMED), undefined);
  assertEquals(routeTo(NAMED, "10.0.0.5", true).ipOf(NAMED), undefined);
  assertEquals(routeTo(NAMED, "10.0.0.5").ipOf("tls://worker.invalid:8786" as Address), undefined);
});

Deno.test("SchedulerRoute returns no IP address if only the host name is permitted", {
  permissions: { net: ["scheduler.invalid"] },
}, () => {
  assertEquals(routeTo(NAMED, "10.0.0.5").ipOf(NAMED), undefined);
});

Deno.test("dialKnownFirst falls back to the host name if the IP address refuses connections", async () => {
  const dial = (host: string) =>
    host === "10.0.0.5" ? Promise.reject(new Error("refused")) : Promise.resolve({ host, abort() {} });
  const { signal } = new AbortController();
  assertEquals((await dialKnownFirst("10.0.0.5", "name", dial, { signal })).host, "name");
  assertEquals((await dialKnownFirst("10.0.0.6", "name", dial, { signal })).host, "10.0.0.6");
});

Deno.test("dialKnownFirst falls back to the host name if the IP address is silent, sooner for a probe", async () => {
  const dial = (host: string) =>
    host === "name" ? Promise.resolve({ host, abort() {} }) : new Promise<never>(() => {});
  for (const [isProbe, milliseconds] of [[false, 1500], [true, 300]] as const) {
    const clock = new ManualClock();
    const connection = dialKnownFirst("10.0.0.5", "name", dial, {
      signal: new AbortController().signal,
      isProbe,
      clock,
    });
    assertEquals([...clock.timers.values()], [milliseconds]);
    clock.expire();
    assertEquals((await connection).host, "name");
  }
});

Deno.test("probePort finds a scheduler by its route", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = `tls://scheduler.invalid:${listener.addr.port}` as Address;
  await probePort(address, AbortSignal.timeout(30_000), routeTo(address, "127.0.0.1"));
});
