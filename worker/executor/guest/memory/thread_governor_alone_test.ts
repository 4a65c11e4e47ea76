/** Real threads, in a process whose published limits leave them no room. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { systemClock } from "../../../../internal/async/clock.ts";
import { processLedger } from "../../../../runtime/memory/ledger.ts";
import { PATIENCE_MS } from "../../../../runtime/memory/policy.ts";
import { crc32 } from "node:zlib";
import { filesIn } from "../../../../tests/support/worker/file_cluster.ts";
import { deserializeValue } from "../../../../protocol/values/serialize.ts";
import { failure, Harness, success } from "../../../../tests/support/worker/executor_harness.ts";
import { pollUntil } from "../../../../tests/support/poll.ts";

/** Leaves no room for copies until it is disposed of. An idle process would have room for 50 MB. */
function fullProcess(killBytes: number): Disposable {
  processLedger.publish({ limit: 1, pauseBytes: 1, killBytes });
  processLedger.capacity = 50e6;
  return {
    [Symbol.dispose]: () => {
      processLedger.publish({ limit: Infinity, pauseBytes: Infinity, killBytes: Infinity });
      processLedger.capacity = Infinity;
      processLedger.isSpilling = false;
      processLedger.collections = 0;
    },
  };
}

/** Starts a task that needs its own copy of `nbytes`. Returns its key. */
function startCopy(harness: Harness, nbytes: number) {
  const given = { references: [["a", 0]] as const, results: { a: new Uint8Array(nbytes) } };
  const request = harness.request((a: Uint8Array) => a.fill(1).length, [null], given);
  harness.executor.execute([request]);
  return request.key;
}

Deno.test("ThreadGovernor waits for another task's memory, unless the task could never fit", async () => {
  await using busy = await Harness.start();
  await using fits = await Harness.start();
  await using cancelled = await Harness.start();
  await using tooLarge = await Harness.start();
  const other = busy.request(() => new Promise(() => {}), []);
  busy.executor.execute([other]);
  await pollUntil(() => busy.executor.runningFor(other.key) !== undefined);
  let waiting;
  {
    using _full = fullProcess(1);
    waiting = startCopy(fits, 10e6);
    const unwanted = startCopy(cancelled, 10e6);
    await pollUntil(() => processLedger.wanted > 30e6);
    const refusal = failure(await tooLarge.outcome(startCopy(tooLarge, 30e6)));
    assertMatch(refusal.exceptionText, /own copy of 28.6 MiB/);
    assert(!fits.has(waiting), "it has waited longer than the task that was refused");
    cancelled.executor.interrupt(unwanted, "cancelled");
    await pollUntil(() => processLedger.wanted < 30e6);
  }
  assertEquals(deserializeValue(success(await fits.outcome(waiting)).result), 10e6);
});

Deno.test("ThreadGovernor waits for a slow disk, and refuses the task if that did not help", async () => {
  await using harness = await Harness.start();
  using _full = fullProcess(1);
  processLedger.isSpilling = true;
  const key = startCopy(harness, 10e6);
  await pollUntil(() => processLedger.wanted > 0);
  await systemClock.sleep(1.25 * PATIENCE_MS);
  assert(!harness.has(key));
  processLedger.isSpilling = false;
  assertMatch(failure(await harness.outcome(key)).exceptionText, /own copy of 9.5 MiB/);
});

Deno.test("A task fails if its result fits neither in memory twice nor on disk", async () => {
  await using noDisk = await Harness.start({
    disk: { directory: "/dev/null/missing", maxBytes: null, adoptsFiles: false },
  });
  await using strings = await Harness.start();
  using _full = fullProcess(1);
  const failures = [noDisk.fail(() => new Uint8Array(40e6)), strings.fail(() => "x".repeat(40e6))];
  for (const { exceptionText } of await Promise.all(failures)) {
    assertMatch(exceptionText, /result of 38.1 MiB .*--memory-limit/);
  }
});

Deno.test("A thread that is replaced first reports the result that it has on disk, and leaves no file", async () => {
  const directory = await Deno.makeTempDir({ prefix: "dask-result-" });
  await using harness = await Harness.start({ disk: { directory, maxBytes: null, adoptsFiles: false } });
  using _full = fullProcess(Infinity);
  const result = await harness.run(() => {
    Array.prototype.flat = () => [];
    return new Uint8Array(40e6).fill(7);
  }) as Uint8Array;
  assertEquals([result.length, result[0], result.at(-1)], [40e6, 7, 7]);
  await harness.executor.close();
  await Deno.remove(`${directory}/dask-scratch-space`); // fails unless it is empty
  await Deno.remove(directory);
});

Deno.test("ThreadGovernor refuses no task before the main thread has collected its garbage", async () => {
  await using harness = await Harness.start();
  using _full = fullProcess(1);
  processLedger.collections = 1;
  const key = startCopy(harness, 10e6);
  await pollUntil(() => processLedger.wanted > 0);
  await systemClock.sleep(1.25 * PATIENCE_MS);
  assert(!harness.has(key));
  await pollUntil(() => (processLedger.collections++, harness.has(key)));
  assertMatch(failure(await harness.outcome(key)).exceptionText, /own copy of 9.5 MiB/);
});

Deno.test("A result that is on disk needs no room if the worker adopts files, and goes if the worker leaves it", async () => {
  const directory = await Deno.makeTempDir({ prefix: "dask-result-" });
  await using harness = await Harness.start({ disk: { directory, maxBytes: null, adoptsFiles: true } });
  using _full = fullProcess(1);
  const request = harness.request(() => new Uint8Array(40e6).fill(7), []);
  harness.executor.execute([request]);
  const { files } = success(await harness.outcome(request.key));
  assertEquals(files?.frames.map(({ crc }) => crc), [crc32(new Uint8Array(40e6).fill(7))]);
  assertEquals(filesIn(directory).size, 0);
  await Deno.remove(directory, { recursive: true });
});
