/** Marks functions that promise not to mutate their inputs, so that their tasks can share one copy. */

import { wrongArgument } from "../../internal/errors.ts";
import { typenameOf } from "../../protocol/values/serialize.ts";
import { variantsBy } from "./common/body_hash.ts";
import { shareSite } from "./program/call_sites.ts";
import { type NamedFunctionBody, ownBody } from "./function_source.ts";
import { closures, registerBody } from "./bodies/known_bodies.ts";

const promised = variantsBy((read_only: true) => ({ read_only }));

/**
 * Returns `fn`, marked with the promise that it does not mutate the values of the Futures it receives, nor
 * the data that it captures automatically. Use it where many tasks take one large value, such as a model or a
 * table.
 *
 * Normally each task gets its own copy of such a value, unless its function is on the allow-list of plain
 * reads (`docs/internals/details/tasks.md`), which async functions never are. With this mark, the tasks of
 * one thread share a copy, as all tasks of a worker [do in
 * Dask](https://docs.dask.org/en/stable/delayed-best-practices.html#don-t-mutate-inputs). That also holds for
 * functions of a `remoteModule`. Values below 4 KiB are not shared. In a graph, write
 * `delayed(readOnly(fn))`; a fused chain is read-only only if all its steps are.
 *
 * If `fn` breaks the promise, later tasks of read-only functions may see the change. Other tasks don't, nor
 * does the Future. A worker with `distributed.worker.validate` fails a task that would see it.
 *
 * ```ts
 * import { Client, readOnly } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const file = await client.scatter(new Uint8Array(10_000_000).fill(1));
 * const wordAt = readOnly((bytes: Uint8Array, at: number) => new DataView(bytes.buffer).getUint16(at));
 * const words = [0, 2, 4].map((at) => client.submit(wordAt, file, at));
 * console.log(await client.gather(words)); // [ 257, 257, 257 ]
 * ```
 *
 * @throws {TypeError} If `fn` is not a function.
 * @throws {FunctionSourceError} If `fn` can't be sent to a worker.
 */
export function readOnly<F extends (...args: never[]) => unknown>(fn: F): F {
  if (typeof fn !== "function") throw wrongArgument(`readOnly needs a function, not ${typenameOf(fn)}`);
  const plain = ownBody(fn, readOnly);
  // The proxy behaves like `fn`, but is a distinct object, so the read-only mark does not apply to `fn`
  // itself.
  const marked = new Proxy(fn, {});
  closures.set(marked, { fn });
  const hasValues = plain.code !== undefined; // then the body changes with them
  const current = (isForOneTask: boolean) => withPromise(ownBody(fn, readOnly, undefined, isForOneTask));
  registerBody(marked, hasValues || plain.globals !== undefined ? current : withPromise(plain));
  return marked;
}

function withPromise(plain: NamedFunctionBody): NamedFunctionBody {
  const made = promised(plain, true);
  shareSite(made.hash, plain.hash);
  return made;
}
