import { assert, assertEquals } from "@std/assert";
import { Conditions } from "../../simulation/conditions.ts";
import { TestCluster } from "../../testing.ts";

/** Counts what travels while it exists. */
class Traffic implements Disposable {
  readonly #original = Conditions.prototype.delay;
  /** Bytes by the kinds of sender and receiver. */
  readonly bytes: Record<string, number> = {};

  constructor() {
    const { bytes } = this;
    const original = this.#original;
    Conditions.prototype.delay = function (from, to, nbytes) {
      if (nbytes > 0) {
        const way = `${from.kind} to ${to?.kind}`;
        bytes[way] = (bytes[way] ?? 0) + nbytes;
      }
      return original.call(this, from, to, nbytes);
    };
  }

  [Symbol.dispose](): void {
    Conditions.prototype.delay = this.#original;
  }
}

const TASKS = 1000;

/** What one small task may cost, with its release, so that a change that makes it dearer is noticed. */
const MOST = {
  bytes: {
    "client to scheduler": 100,
    "scheduler to worker": 210,
    "worker to scheduler": 230,
    "scheduler to client": 100,
  },
  transitions: 7,
};

Deno.test("A small task takes a few hundred bytes on its links, and few transitions", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const transitions = async () =>
    (await client.dumpClusterState() as { scheduler: { transition_counter: number } }).scheduler
      .transition_counter;
  const before = await transitions();
  const bytes = await (async () => {
    using traffic = new Traffic();
    const futures = client.map((x: number) => x + 1, Array.from({ length: TASKS }, (_, i) => i));
    await client.gather(futures);
    for (const future of futures) future.release();
    // Each worker hears of these after it has freed the others.
    await client.gather(client.map((x: number) => x, [1, 2, 3, 4]));
    return traffic.bytes;
  })();
  for (const [way, most] of Object.entries(MOST.bytes)) {
    const each = (bytes[way] ?? Infinity) / TASKS;
    assert(each < most, `${each} bytes per task from ${way}, not ${most}`);
  }
  const each = (await transitions() - before) / TASKS;
  assert(each <= MOST.transitions, `${each} transitions per task, not ${MOST.transitions}`);
});

Deno.test("Workers send each other nothing for a task that takes many small results", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const futures = client.map((x: number) => x + 1, Array.from({ length: TASKS }, (_, i) => i));
  await client.gather(futures);
  assert(Object.values(await client.hasWhat()).every((held) => held.length > 0));
  using traffic = new Traffic();
  assertEquals(await client.submit((all: number[]) => all.length, futures).result(), TASKS);
  assertEquals(traffic.bytes["worker to worker"], undefined);
  const each = (traffic.bytes["scheduler to worker"] ?? Infinity) / TASKS;
  assert(each < 8, `${each} bytes per input`);
});

Deno.test("Small values that are not plain data travel without headers, and nobody fetches them", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, seed: 1 });
  const { client } = cluster;
  const kinds = [() => undefined, BigInt, (i: number) => new Date(i), (i: number) => Float64Array.of(i)];
  const values = Array.from({ length: TASKS }, (_, i) => kinds[i % kinds.length]?.(i));
  using traffic = new Traffic();
  assertEquals(await client.gather(client.with({ pure: false }).map((x: unknown) => x, values)), values);
  assertEquals(traffic.bytes["client to worker"], undefined);
  const each = (traffic.bytes["client to scheduler"] ?? Infinity) / TASKS;
  assert(each < 80, `${each} bytes per task`);
});
