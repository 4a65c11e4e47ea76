import { assertEquals, assertMatch } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { codeOf, messageOf } from "../../internal/errors.ts";
import type { SharedHost } from "./requests.ts";
import { holdLease } from "./lease.ts";
import { Semaphore } from "./semaphore.ts";

/** Holds a 30 s lease, with a clock and scheduler replies that the test controls. */
function held(isPython = false) {
  const answers: PromiseWithResolvers<boolean>[] = [];
  let now = 0;
  let tick: (() => void) | undefined;
  let owned: Disposable | undefined;
  const every = (_ms: number, act: () => void) => {
    tick = act;
    return () => tick = undefined;
  };
  const own = (resource: Disposable) => {
    owned = resource;
    return () => owned = undefined;
  };
  const host = {
    scheduler: { isPython },
    platform: { clock: { now: () => now, every } },
    lifecycle: { own },
  } as unknown as SharedHost;
  const ask = () =>
    (answers[answers.push(Promise.withResolvers()) - 1] as PromiseWithResolvers<boolean>).promise;
  const lease = holdLease(host, {
    what: "it",
    release: () => Promise.resolve(),
    renewal: { seconds: 30, ask },
  });
  /** Advances the clock to the next renewal. Returns whether the lease's signal is aborted then. */
  const renew = async (seconds: number, answer?: boolean | Error) => {
    now += 1000 * seconds;
    tick?.();
    if (answer instanceof Error) answers.at(-1)?.reject(answer);
    else if (answer !== undefined) answers.at(-1)?.resolve(answer);
    await Promise.resolve();
    return lease.signal.aborted;
  };
  return { lease, answers, renew, close: () => owned?.[Symbol.dispose]() };
}

Deno.test("Lease signals its loss one renewal before it can expire, and is still renewed", async () => {
  for (const answer of [undefined, new Error("cut off")]) {
    const { lease, answers, renew } = held();
    for (let i = 0; i < 10; i++) assertEquals(await renew(6, false), false);
    for (const isLost of [false, false, false, true]) assertEquals(await renew(6, answer), isLost);
    assertEquals(codeOf(lease.signal.reason), "LEASE_LOST");
    assertMatch(messageOf(lease.signal.reason), /may hold it now: .* no renewal for 24000 ms/);
    await renew(6);
    assertEquals(answers.length, 15);
  }
});

Deno.test("Lease outlasts a long computation, but not on Dask's own scheduler", async () => {
  assertEquals([await held().renew(600, false), await held(true).renew(30, false)], [false, true]);
  assertEquals(await held(true).renew(29, false), false);
});

Deno.test("Lease is lost if the scheduler reports it expired, and when the client closes", async () => {
  assertEquals(await held().renew(6, true), true);
  const { lease, answers, renew, close } = held();
  close();
  await renew(6);
  assertEquals([codeOf(lease.signal.reason), answers.length], ["LEASE_LOST", 0]);
});

Deno.test("A released Lease is not reported lost by a late renewal", async () => {
  const { lease, answers, renew, close } = held();
  await renew(6);
  await lease.release();
  await renew(6, true);
  close();
  assertEquals([lease.signal.reason.name, answers.length], ["AbortError", 1]);
});

Deno.test("Lease renewals follow the scheduler's timeout, if that is shorter", async () => {
  const periods: number[] = [];
  const every = (ms: number) => (periods.push(ms), () => {});
  for (const [own, told] of [["10m", 30], ["inf", 30], ["10m", null]] as const) {
    const host = {
      config: new Config().with({ "distributed.scheduler.locks.lease-timeout": own }),
      platform: { ids: systemPlatform.ids, clock: { ...systemPlatform.clock, every } },
      scheduler: { ask: () => Promise.resolve(told ?? true) },
      lifecycle: { checkOpen: () => {}, own: () => () => {} },
    } as unknown as SharedHost;
    await using _lease = await new Semaphore(host, "s", 1).acquire();
  }
  assertEquals(periods, [6000, 6000, 120_000]);
});
