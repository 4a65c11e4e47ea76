import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { A, B, SchedulerFixture } from "../../tests/support/scheduler/scheduler_fixture.ts";
import type { WorkersWanted } from "../driver/driver.ts";
import { restart, type RestartHost, restartWorkers } from "./restart.ts";
import type { SchedulerStimulus } from "../state/model/stimulus.ts";

const WORKER = "tcp://10.0.0.1:1" as Address;
const NANNY = "tcp://10.0.0.1:2" as Address;
const { signal } = new AbortController();

/** A scheduler with one worker, whose nanny answers after `delay` seconds; `Infinity`: never. */
function host(delay: number) {
  let now = 0;
  const timers = new Map<number, () => void>();
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    timer: (milliseconds, callback) => {
      timers.set(now + milliseconds, callback);
      return () => void timers.delete(now + milliseconds);
    },
  };
  const pass = (milliseconds: number) => {
    now += milliseconds;
    for (const [end, callback] of timers) if (end <= now) callback();
  };
  const waits: WorkersWanted[] = [];
  const asked: unknown[] = [];
  const worker = { address: WORKER, name: "w", nanny: NANNY };
  const made = {
    clock,
    state: { workers: { members: () => [worker], count: 1 } },
    peers: { orderRestart: () => undefined },
    watch: { leaveToNanny: (_worker: Address, restarted: Promise<void>) => restarted },
    driver: {
      handle: () => {},
      waitForWorkers: (wanted: WorkersWanted) => {
        waits.push(wanted);
        return Promise.resolve([WORKER]);
      },
    },
    pool: {
      call: (
        _nanny: Address,
        _row: unknown,
        request: { readonly timeout: number | null },
        end?: AbortSignal,
      ) => {
        asked.push(request.timeout);
        const answer = Promise.withResolvers<string>();
        end?.addEventListener("abort", () => answer.reject(end.reason));
        if (delay === Infinity) queueMicrotask(() => pass((request.timeout ?? 0) * 1000));
        else {
          pass(delay * 1000);
          answer.resolve("OK");
        }
        return answer.promise;
      },
    },
  };
  return { waits, asked, scheduler: made as unknown as RestartHost };
}

const chosen = { op: "restart_workers", workers: null, wait_for_workers: true, on_error: "return" } as const;

Deno.test("restartWorkers shares one timeout between the nannies and the wait for their workers", async () => {
  using _log = new LogWatch();
  const { waits, asked, scheduler } = host(4);
  assertEquals(await restartWorkers({ ...chosen, timeout: 10 }, signal, scheduler), { [WORKER]: "OK" });
  assertEquals([asked, waits], [[10], [{ count: 1, among: null, timeout: 6 }]]);
  const unlimited = host(4);
  await restartWorkers({ ...chosen, timeout: null }, signal, unlimited.scheduler);
  assertEquals([unlimited.asked, unlimited.waits], [[null], [{ count: 1, among: null, timeout: null }]]);
});

Deno.test("restartWorkers times out on a nanny that does not reply", async () => {
  using _log = new LogWatch();
  const { waits, scheduler } = host(Infinity);
  assertEquals(await restartWorkers({ ...chosen, timeout: 10 }, signal, scheduler), {
    [WORKER]: "timed out",
  });
  assertEquals(waits, [{ count: 1, among: null, timeout: 0 }]);
  const raising = { ...chosen, timeout: 10, on_error: "raise" } as const;
  await assertRejects(
    () => restartWorkers(raising, signal, host(Infinity).scheduler),
    TimeoutError,
    "within 10s",
  );
});

Deno.test("restartWorkers reports which workers did not return in time", async () => {
  using _log = new LogWatch();
  const { scheduler } = host(0);
  const worker = (name: string, nanny: string | null) => ({ address: `tcp://${name}:1`, name, nanny });
  const back = [worker("a", "tcp://a:2"), worker("c", null)];
  let members = [...back, worker("b", "tcp://b:2"), worker("d", null)];
  const waitForWorkers = () => {
    members = back.map((one) => ({ ...one, address: `${one.address}0` }));
    return Promise.resolve(null);
  };
  const slow = {
    ...scheduler,
    state: { workers: { members: () => members } },
    peers: { orderRestart: () => Promise.resolve() },
    driver: { handle: () => {}, waitForWorkers },
  } as unknown as RestartHost;
  assertEquals<unknown>(await restartWorkers({ ...chosen, timeout: 10 }, signal, slow), {
    "tcp://a:1": "OK",
    "tcp://b:1": "timed out",
    "tcp://c:1": "OK",
    "tcp://d:1": "timed out",
  });
});

Deno.test("restart resolves when the workers are back, even if a nanny does not reply", async () => {
  using _log = new LogWatch();
  const { waits, scheduler } = host(Infinity);
  assertEquals(
    await restart({ op: "restart", timeout: 10, wait_for_workers: true }, signal, scheduler),
    null,
  );
  assertEquals(waits, [{ count: 1, among: null, timeout: 10 }]);
});

Deno.test("restart does not announce each removed worker to the remaining ones", async () => {
  using _log = new LogWatch();
  const fixture = new SchedulerFixture();
  for (const address of [A, B]) fixture.addWorker(address);
  const { state } = fixture;
  const driver = { handle: (stimuli: SchedulerStimulus[]) => state.handle(stimuli, fixture.now) };
  const peers = { orderRestart: () => Promise.resolve() };
  const scheduler = { ...host(0).scheduler, state: state.view, driver, peers } as unknown as RestartHost;
  await restart({ op: "restart", timeout: 10, wait_for_workers: false }, signal, scheduler);
  assertEquals([state.view.workers.count, fixture.flush()], [0, ["alice restart", "bob restart"]]);
});

Deno.test("restart names the workers that were closed for lack of a nanny", async () => {
  using _log = new LogWatch();
  const { scheduler } = host(0);
  const workers = Array.from({ length: 11 }, (_, i) => ({ address: WORKER, name: `w${i}`, nanny: null }));
  const lossy = {
    ...scheduler,
    state: { workers: { members: () => workers, count: 0 } },
    driver: { handle: () => {}, waitForWorkers: () => Promise.resolve(null) },
  } as unknown as RestartHost;
  const { message } = await assertRejects(
    () => restart({ op: "restart", timeout: 10, wait_for_workers: true }, signal, lossy),
    TimeoutError,
  );
  assertMatch(
    message,
    /only 0 have returned\. These workers were closed because they have no nanny .*: "w0", .*"w9", … 11 in all$/,
  );
});
