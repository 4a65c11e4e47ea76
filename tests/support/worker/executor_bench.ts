/** Benchmarks that all executors share. */

import { functionBody } from "../../../client/functions/function_source.ts";
import { sharedMemory } from "../../../internal/v8/shared_memory.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { bytesPayload, serializeArguments } from "../../../protocol/values/serialize.ts";
import type { ExecutionRequest, StartExecutor } from "../../../worker/executor/executor.ts";

// As a client sends them, with what it found out about their source.
const increment = functionBody((x: number) => x + 1);
const sizeOf = functionBody((x: Uint8Array) => x.byteLength);

/** Defines the benchmarks. `where` ends their names, such as `" in a process"`; `what` is what is started. */
export async function benchExecutor(start: StartExecutor, where: string, what: string): Promise<void> {
  let left = 0;
  let finish: () => void = () => {};
  const executor = await start({
    nthreads: 1,
    onOutcomes: (outcomes) => {
      left -= outcomes.length;
      if (left === 0) finish();
    },
  });
  for (const { hash, body } of [increment, sizeOf]) executor.addFunction(hash, body);

  const run = async (batches: readonly (readonly ExecutionRequest[])[]): Promise<void> => {
    const { promise, resolve } = Promise.withResolvers<void>();
    finish = resolve;
    for (const batch of batches) left += batch.length;
    for (const batch of batches) executor.execute(batch);
    await promise;
  };
  const all = Array.from({ length: 10_000 }, (_, i): ExecutionRequest => ({
    key: `increment-0123456789abcdef-${i}` as Key,
    runId: i,
    functionHash: increment.hash,
    args: serializeArguments([i]),
    references: [],
    dependencies: [],
  }));
  const hundreds = Array.from({ length: 100 }, (_, i) => all.slice(i * 100, i * 100 + 100));

  Deno.bench(`one task at a time${where}`, async () => await run([all.slice(0, 1)]));
  Deno.bench(`10 000 tasks in one batch${where}`, async () => await run([all]));
  Deno.bench(`10 000 tasks in batches of 100${where}`, async () => await run(hundreds));
  for (const mib of [1, 16]) { // results are in such memory, wherever a worker has them from
    const big: ExecutionRequest = {
      key: "size" as Key,
      runId: 1,
      functionHash: sizeOf.hash,
      args: serializeArguments([null]),
      references: [["big" as Key, 0]],
      dependencies: [["big" as Key, bytesPayload(sharedMemory(mib * 2 ** 20))]],
    };
    Deno.bench(`one task with a dependency of ${mib} MiB${where}`, async () => await run([[big]]));
  }
  Deno.bench(`start and close of a ${what}`, async () => {
    await using _ = await start({ nthreads: 1, onOutcomes: () => {} });
  });
  globalThis.addEventListener("unload", () => void executor.close());
}
