import { assertEquals } from "@std/assert";
import { systemClock } from "../internal/async/clock.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { AdaptiveLoop } from "./adaptive.ts";
import { ManagedWorker } from "./managed_worker.ts";
import type { StartWorker } from "./spec.ts";

const ROLE = { address: "tcp://w:1", finished: new Promise<void>(() => {}), close: () => Promise.resolve() };

function workerOf(name: string, start: StartWorker): ManagedWorker {
  const { signal } = new AbortController();
  return new ManagedWorker({ name, start, scheduler: "tcp://s:1" as Address, signal, onEnd: () => {} });
}

/** What a scheduler answers to one look. */
interface Answers {
  readonly target: number;
  readonly workers: number;
  readonly graphs?: number;
}

/** Returns the number of workers after each look at a cluster whose scheduler answers by their number. */
async function sizes(polls: number, answer: (running: number) => Answers): Promise<number[]> {
  const managed: ManagedWorker[] = [];
  const found: number[] = [];
  const settings = { minimum: 0, maximum: Infinity, waitCount: 3, intervalMs: 10, targetDuration: 5 };
  const loop = new AdaptiveLoop(settings, {
    clock: {
      ...systemClock,
      sleep: async () => {
        await Promise.all(managed.map(({ started }) => started));
        if (found.push(managed.length) === polls) loop.stop();
      },
    },
    control: {
      adaptiveTarget: () => Promise.resolve(answer(managed.length).target),
      load: () => Promise.resolve({ graphs: 0, ...answer(managed.length) }),
      workers: () => Promise.resolve(new Map()),
      workersToClose: () => Promise.resolve([]),
    },
    staying: () => managed,
    leaving: () => 0,
    start: (count) =>
      Array.from({ length: count }, () => {
        const worker = workerOf(String(managed.length), () => Promise.resolve(ROLE));
        managed.push(worker);
        return worker;
      }),
    close: () => Promise.resolve(),
  });
  await loop.run();
  return found;
}

Deno.test("AdaptiveLoop counts workers that were started by hand, so that a busy cluster does not grow for ever", async () => {
  // Two others: all are busy, and none is spare.
  assertEquals(await sizes(4, (own) => ({ target: Math.max(own + 2, 3), workers: own + 2 })), [1, 1, 1, 1]);
});

Deno.test("AdaptiveLoop does not grow for graphs that its workers can't turn into tasks", async () => {
  const answer = (own: number) => ({ target: own + 1, workers: own, graphs: 1 });
  assertEquals(await sizes(4, answer), [1, 1, 1, 1]);
  assertEquals(await sizes(3, (own) => ({ ...answer(own), target: 4 })), [4, 4, 4]);
});

Deno.test("AdaptiveLoop notices a worker that registers while another one is lost", async () => {
  const settings = { minimum: 0, maximum: Infinity, waitCount: 1, intervalMs: 10, targetDuration: 5 };
  // One worker is needed, or a graph asks for another in vain.
  for (const [target, graphs] of [[1, 0], [2, 1]] as const) {
    const lost = workerOf("lost", () => Promise.resolve(ROLE));
    const busy = workerOf("busy", () => new Promise(() => {}));
    await lost.started;
    const loop: AdaptiveLoop = new AdaptiveLoop(settings, {
      clock: { ...systemClock, sleep: () => Promise.resolve(loop.stop()) },
      control: {
        adaptiveTarget: () => Promise.resolve(target),
        load: () => Promise.resolve({ workers: 1, graphs }),
        workers: () =>
          Promise.resolve(new Map([["busy", { address: "tcp://w:1" as Address, status: "running" }]])),
        workersToClose: () => Promise.resolve([]),
      },
      staying: () => [lost, busy],
      leaving: () => 0,
      start: () => [],
      close: () => Promise.resolve(),
    });
    await loop.run();
    assertEquals(busy.isLeaving, false);
  }
});

Deno.test("AdaptiveLoop keeps the successor of a worker that is handing over its results", async () => {
  const settings = { minimum: 0, maximum: 1, waitCount: 1, intervalMs: 10, targetDuration: 5 };
  const successor = workerOf("successor", () => Promise.resolve(ROLE));
  await successor.started;
  // The scheduler's other worker is one from outside the cluster, or the leaving one.
  for (const [leaving, expected] of [[0, [successor]], [1, []]] as const) {
    const closed: ManagedWorker[] = [];
    const loop: AdaptiveLoop = new AdaptiveLoop(settings, {
      clock: { ...systemClock, sleep: () => Promise.resolve(loop.stop()) },
      control: {
        adaptiveTarget: () => Promise.resolve(1),
        load: () => Promise.resolve({ workers: 2, graphs: 0 }),
        workers: () => Promise.resolve(new Map()),
        workersToClose: () => Promise.resolve(["successor"]),
      },
      staying: () => [successor],
      leaving: () => leaving,
      start: () => [],
      close: (managed) => Promise.resolve(void closed.push(...managed)),
    });
    await loop.run();
    assertEquals(closed, [...expected]);
  }
});
