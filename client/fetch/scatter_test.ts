import { assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CommClosed } from "../../comm/core/errors.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { type FutureOwner, makeFuture } from "../futures/future.ts";
import { UnawaitedTasks } from "../futures/unawaited_tasks.ts";
import type { KeyState } from "../state/key_state.ts";
import { Scatterer, type ScatterHost, type ScatterOptions } from "./scatter.ts";

const WORKER = "tcp://127.0.0.1:1";
const DASK = {
  isPython: true,
  despiteRestarts: (attempt: () => Promise<unknown>) => attempt(),
  runningWorkers: () => Promise.resolve([WORKER]),
};

/**
 * Returns the workers that Dask's scheduler may choose from in each attempt. That scheduler loses every
 * value.
 */
async function namedToDask(options: ScatterOptions): Promise<unknown[]> {
  const named: unknown[] = [];
  const platform = { ...systemPlatform, isSimulated: true, clock: { sleep: () => Promise.resolve() } };
  const unawaited = new UnawaitedTasks({ states: () => [], release: () => {} });
  const owner = {
    platform,
    unawaited,
    failures: { markReceived() {} },
    drop: () => {},
  } as unknown as FutureOwner;
  const host = {
    platform,
    routes: {},
    scheduler: DASK,
    lifecycle: {
      checkOpen: () => {},
      deadline: () => ({ [Symbol.dispose]: () => {} }),
    },
    tasks: {
      desire: () => ({ status: "cancelled", ended: true }),
      future: (state: KeyState) => makeFuture(owner, state),
      waitFor: () => Promise.resolve(),
      errorOf: () => new Error("lost"),
    },
    pool: {
      call: (_address: string, _operation: unknown, { workers }: { readonly workers: unknown }) =>
        Promise.resolve(named.push(workers)),
    },
  } as unknown as ScatterHost;
  await assertRejects(() => new Scatterer(host).scatter(1, options), Error, "lost");
  return named;
}

Deno.test("Scatterer lists workers to Dask's scheduler only if it must, since one may have left", async () => {
  assertEquals(await namedToDask({}), Array(6).fill(null));
  assertEquals(await namedToDask({ broadcast: true }), Array(6).fill(null));
  assertEquals(await namedToDask({ workers: ["w1"] }), Array(6).fill([WORKER]));
});

/** A scatter request that the test resolves by hand. */
interface Request extends PromiseWithResolvers<void> {
  readonly count: number;
}

/** A client of Dask's scheduler. */
function onDask(waitFor = () => Promise.resolve()) {
  const requests: Request[] = [];
  const session = { futures: 0, releases: 0, isClosed: false };
  const platform = { ...systemPlatform, isSimulated: true };
  const host = {
    platform,
    routes: {},
    scheduler: DASK,
    lifecycle: {
      checkOpen() {
        if (session.isClosed) throw new Error("This client is closed");
      },
      deadline: ({ signal }: ScatterOptions) => ({ signal, [Symbol.dispose]: () => {} }),
    },
    tasks: {
      desire: (key: string) => ({ key, status: "finished", ended: true }),
      future(state: KeyState) {
        session.futures++;
        const drop = () => --session.futures === 0 && session.releases++;
        return makeFuture(
          { platform, drop, unawaited: { onCollected() {} } } as unknown as FutureOwner,
          state,
        );
      },
      waitFor,
    },
    pool: {
      call(_address: string, _operation: unknown, { data }: { readonly data: object }) {
        const request = { ...Promise.withResolvers<void>(), count: Object.keys(data).length };
        requests.push(request);
        return request.promise;
      },
    },
  } as unknown as ScatterHost;
  const news = async () => {
    await nextTurn(); // requests begin in microtasks, which have all run by then
    return requests.splice(0);
  };
  return { scatterer: new Scatterer(host), session, news };
}

Deno.test("Scatterer reports a closed client if closing aborts a request to Dask's scheduler", async () => {
  const { scatterer, session, news } = onDask();
  const storing = scatterer.scatter(1, {});
  const [request] = await news();
  session.isClosed = true;
  request?.reject(new CommClosed(WORKER as Address, "aborted by this side"));
  await assertRejects(() => storing, Error, "This client is closed");
});

Deno.test("Scatterer fails only the value that a Python worker can't read", async () => {
  const { scatterer, news } = onDask();
  const ends = Promise.allSettled([scatterer.scatter(1, {}), scatterer.scatter(new Float64Array(1), {})]);
  const error = new RpcError(WORKER as Address, "scatter", { name: "ImportError", message: "No numpy" });
  (await news())[0]?.reject(error);
  const alone = await news();
  assertEquals(alone.map(({ count }) => count), [1, 1]);
  alone[0]?.resolve();
  alone[1]?.reject(error);
  assertEquals((await ends).map(({ status }) => status), ["fulfilled", "rejected"]);
});

Deno.test("Scatterer releases the value of an aborted call only when no other call stores it", async () => {
  const { scatterer, session, news } = onDask();
  const ended = new AbortController();
  const givenUp = scatterer.scatter(1, { signal: ended.signal });
  const kept = scatterer.scatter(1, { broadcast: true });
  const [batch, broadcast] = await news();
  ended.abort(new Error("no need"));
  await assertRejects(() => givenUp, Error, "no need");
  batch?.resolve();
  await nextTurn();
  broadcast?.resolve();
  const future = await kept;
  assertEquals(session.releases, 0);
  future.release();
  assertEquals(session.releases, 1);
});

Deno.test("Scatterer keeps a value for another call when an unbatched call aborts", async () => {
  const { scatterer, session, news } = onDask();
  const givenUp = scatterer.scatter(1, { broadcast: true });
  const kept = scatterer.scatter(1, { workers: [WORKER] });
  const [first, second] = await news();
  first?.reject(new Error("no need"));
  await assertRejects(() => givenUp, Error, "no need");
  assertEquals([session.futures, session.releases], [0, 0]); // requesting an unknown key also releases it
  second?.reject(new Error("no need"));
  await assertRejects(() => kept, Error, "no need");
  assertEquals([session.futures, session.releases], [0, 1]);
});

Deno.test("Scatterer keeps a value for another call when one aborts while waiting for the report", async () => {
  const reports = [() => Promise.reject(new Error("no need"))];
  const { scatterer, session, news } = onDask(() => reports.pop()?.() ?? Promise.resolve());
  const givenUp = scatterer.scatter(1, { broadcast: true });
  const kept = scatterer.scatter(1, { workers: [WORKER] });
  const [first, second] = await news();
  first?.resolve();
  await assertRejects(() => givenUp, Error, "no need");
  second?.resolve();
  (await kept).release();
  assertEquals(session.releases, 1);
});
