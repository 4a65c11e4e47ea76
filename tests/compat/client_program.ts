/**
 * A user's program that works with any version of the package. It runs one scenario against a cluster with
 * the workers "old" and "new", and prints "ok" if all results are right.
 *
 * Arguments: the path of the package's main module, the scheduler's address, the folder of certificates, and
 * the name of the scenario.
 *
 * @module
 */

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import type * as Package from "../../mod.ts";

type Scenario = (client: Package.Client, dask: typeof Package) => Promise<void>;

const WORKERS = ["old", "new"] as const;
const BOTH_WAYS = [["old", "new"], ["new", "old"]] as const;

/** Runs tasks on one worker, and never reuses the result of an equal task. */
function on(client: Package.Client, worker: string): Package.Submitter {
  return client.with({ workers: [worker], pure: false });
}

function range(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}

/** One large value for each of the encodings that the wire protocol has for them. */
const LARGE: Readonly<Record<string, () => unknown>> = {
  "typed array": () => Float64Array.from({ length: 500_000 }, (_, i) => i + 0.5),
  "bytes": () => Uint8Array.from({ length: 3_000_000 }, (_, i) => 1 + i % 251),
  "numbers": () => Array.from({ length: 100_000 }, (_, i) => i * 1.5),
  "string": () => Array.from({ length: 200_000 }, (_, i) => `é${i}`).join(),
  "repeated strings": () => Array.from({ length: 300 }, (_, i) => ({ text: `${i % 3} long `.repeat(1000) })),
  "lines": () => Array.from({ length: 30_000 }, (_, i) => `line ${i} of a log`),
  "rows": () => Array.from({ length: 20_000 }, (_, i) => ({ id: i, name: `row ${i % 97}`, at: new Date(i) })),
  "map": () => new Map(Array.from({ length: 10_000 }, (_, i) => [`key ${i}`, new Set([BigInt(i)])])),
};

/** Unlike `assert.deepEqual`, this does not print megabytes when it fails. */
function assertSame(actual: unknown, expected: unknown, what: string): void {
  assert.ok(isDeepStrictEqual(actual, expected), `${what}: the value has changed`);
}

/** The scenarios, by name. */
export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  async "map"(client) {
    for (const [first, second] of BOTH_WAYS) {
      const squares = on(client, first).map((x: number) => x * x, range(300));
      const total = on(client, second).submit((xs: number[]) => xs.reduce((a, b) => a + b), squares);
      assert.equal(await total.result(), 8_955_050);
      assert.deepEqual(await client.gather(squares), range(300).map((x) => x * x));
    }
  },

  async "scatter"(client) {
    for (const holder of WORKERS) {
      const value = await on(client, holder).scatter({ holder, numbers: range(100) });
      for (const worker of WORKERS) {
        const task = on(client, worker).submit((v: { numbers: number[] }) => v.numbers.at(-1), value);
        assert.equal(await task.result(), 99);
      }
      assert.deepEqual(await value.result(), { holder, numbers: range(100) });
    }
  },

  async "actor"(client) {
    class Counter {
      #count = 0;
      add(by: number): number {
        return this.#count += by;
      }
    }
    for (const [host, caller] of BOTH_WAYS) {
      using counter = await on(client, host).actor(Counter);
      assert.deepEqual(await Promise.all([counter.add(1), counter.add(2)]), [1, 3]);
      const call = on(client, caller).submit((actor: Package.Actor<Counter>) => actor.add(4), counter);
      assert.equal(await call.result(), 7);
    }
  },

  async "lock"(client, { TimeoutError }) {
    const lock = client.lock("shared");
    {
      await using _lease = await lock.acquire();
      await assert.rejects(lock.acquire({ timeout: 50 }), TimeoutError);
    }
    await using _lease = await lock.acquire();
  },

  async "error"(client, { TaskError }) {
    for (const [first, second] of BOTH_WAYS) {
      const failed = on(client, first).submit((x: number): number => {
        throw new RangeError(`${x} is too large`);
      }, 7);
      const dependent = on(client, second).submit((x: number) => x + 1, failed);
      for (const future of [failed, dependent]) {
        await assert.rejects(future.result(), (error: Error) => {
          assert.deepEqual([error.name, error.message], ["RangeError", "7 is too large"]);
          return error instanceof TaskError;
        });
      }
    }
  },

  async "large results"(client) {
    for (const [name, make] of Object.entries(LARGE)) {
      const expected = make();
      for (const [first, second] of BOTH_WAYS) {
        using made = on(client, first).submit(make);
        using moved = on(client, second).submit((value: unknown) => value, made);
        assertSame(await moved.result(), expected, `${name} from the ${first} to the ${second} worker`);
      }
    }
  },

  async "large scatters and arguments"(client) {
    for (const [name, make] of Object.entries(LARGE)) {
      const expected = make();
      for (const [holder, other] of BOTH_WAYS) {
        using scattered = await on(client, holder).scatter(expected);
        using moved = on(client, other).submit((value: unknown) => value, scattered);
        assertSame(await moved.result(), expected, `${name} scattered to the ${holder} worker`);
      }
    }
    for (const worker of WORKERS) {
      const numbers = range(50_000);
      const task = on(client, worker).submit((value: number[]) => value, numbers);
      assertSame(await task.result(), numbers, `an argument on the ${worker} worker`);
    }
  },

  async "repeated long arguments"(client) {
    const text = range(5000).join();
    for (const worker of WORKERS) {
      const tasks = on(client, worker).map(
        (i: number, s: string) => s.slice(i),
        range(20),
        Array(20).fill(text),
      );
      assertSame(await client.gather(tasks), range(20).map((i) => text.slice(i)), `on the ${worker} worker`);
    }
  },

  async "fused chain"(client, { delayed }) {
    const increment = delayed((x: number) => x + 1);
    for (const worker of WORKERS) {
      assert.equal(await on(client, worker).compute(increment(increment(increment(0)))).result(), 3);
    }
  },

  async "changed inputs"(client) {
    // A client may tell workers which inputs a function only reads; no worker may be misled by that.
    for (const worker of WORKERS) {
      const here = on(client, worker);
      const stored = here.submit(() => new Float64Array(200_000).fill(1));
      const read = here.map((i: number, xs: Float64Array) => xs[i], range(5), Array(5).fill(stored));
      const changed = here.map(
        (i: number, xs: Float64Array) => xs.fill((xs[0] ?? 0) + 1).at(i),
        range(5),
        Array(5).fill(stored),
      );
      assert.deepEqual(await client.gather([read, changed]), [[1, 1, 1, 1, 1], [2, 2, 2, 2, 2]]);
      assert.equal((await stored.result())[0], 1);
    }
  },

  async "versions"(client) {
    // Different versions of the package cause a warning at most.
    const { workers } = await client.getVersions({ check: true });
    const versions = new Set(Object.values(workers).map(({ packages }) => packages["@dask/distributed"]));
    assert.equal(versions.size, WORKERS.length);
  },
};

if (import.meta.main) {
  const [main = "", address = "", certs = "", name = ""] = Deno.args;
  const scenario = SCENARIOS[name];
  assert.ok(scenario, `There is no scenario "${name}"`);
  const dask: typeof Package = await import(pathToFileURL(main).href);
  const security = {
    tlsCaFile: `${certs}/ca.pem`,
    tlsClientCert: `${certs}/client.pem`,
    tlsClientKey: `${certs}/client.key`,
  };
  await using client = await dask.Client.connect(address, { security });
  await scenario(client, dask);
  await Deno.stdout.write(new TextEncoder().encode("ok"));
}
