import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { CommClosed } from "../../comm/core/errors.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { PickledGraph } from "../../protocol/messages/types/python_graph.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import type { ClientMessage } from "../state/model/stimulus.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { GraphQueue, type GraphQueueHost } from "./graph_queue.ts";

const [ALICE, BOB] = ["alice", "bob"] as [ClientId, ClientId];
const [ONE, TWO, THREE] = [1, 2, 3].map((port) => `tls://10.0.0.1:${port}`) as [Address, Address, Address];

function graphOf(key: string, more: Partial<PickledGraph> = {}): PickledGraph {
  const graph = { op: "pickled-graph", keys: [key], expression: new Serialized({}, []), order: null };
  return { ...graph, ...more } as unknown as PickledGraph;
}

/** A request that lasts until a test ends it. */
interface HeldRequest {
  readonly worker: Address;
  readonly signal: AbortSignal;
  answer(...dependencies: string[]): void;
  endWorker(): void;
}

/** A fake scheduler whose workers reply when the test decides. It chooses the first untried worker. */
class HeldHost implements GraphQueueHost {
  readonly queue: GraphQueue = new GraphQueue(this);
  readonly clock = new ManualClock();
  readonly noWorkersTimeout = Infinity;
  readonly requests: HeldRequest[] = [];
  readonly delivered: string[] = [];
  readonly keys: string[] = [];
  readonly making = new Set<Address>();
  #change = Promise.withResolvers<void>();

  chooseWorker(tried: ReadonlySet<Address>): Address | undefined {
    return [ONE, TWO, THREE].find((worker) => !tried.has(worker));
  }

  materialise(graphs: readonly PickledGraph[], worker: Address, signal: AbortSignal): Promise<never[]> {
    const { promise, resolve, reject } = Promise.withResolvers<never[]>();
    signal.addEventListener("abort", () => reject(signal.reason));
    this.requests.push({
      worker,
      signal,
      answer: (...dependencies) =>
        resolve(
          graphs.map(({ keys }) =>
            ({ op: "python-graph", keys, rows: [{ key: "own", dependencies }] }) as never
          ),
        ),
      endWorker: () => reject(new CommClosed(worker, "Connection was closed by the peer")),
    });
    return promise;
  }

  deliver(_client: ClientId, messages: readonly ClientMessage[]): void {
    this.delivered.push(...messages.map(({ op }) => op));
    this.keys.push(...messages.map((message) => "keys" in message ? String(message.keys) : ""));
    this.#change.resolve();
  }

  onWait(): void {}

  onMaking(worker: Address, isMaking: boolean): void {
    if (isMaking) this.making.add(worker);
    else this.making.delete(worker);
    this.#change.resolve();
  }

  async until(isReached: () => boolean): Promise<void> {
    while (!isReached()) await (this.#change = Promise.withResolvers()).promise;
  }
}

Deno.test("A graph that crashes the workers that materialize it does not fail other graphs", async () => {
  const asked: string[] = [];
  const delivered = Promise.withResolvers<readonly ClientMessage[]>();
  let workers = 0;
  const queue = new GraphQueue({
    chooseWorker: () => `tls://10.0.0.1:${++workers}` as Address,
    materialise: (graphs, worker) => {
      const keys = graphs.flatMap(({ keys }) => keys);
      asked.push(keys.join(" "));
      if (keys.includes("deadly" as Key)) throw new CommClosed(worker, "Connection was closed by the peer");
      return Promise.resolve(graphs.map(({ keys }) => ({ op: "python-graph", keys, rows: [] }) as never));
    },
    deliver: (_client, messages) => delivered.resolve(messages),
    onWait: () => {},
    onMaking: () => {},
    noWorkersTimeout: Infinity,
    clock: systemClock,
  });
  const graphs = ["one", "deadly", "two"].map((key) => graphOf(key));
  queue.receive(ALICE, graphs);
  const found: unknown[] = (await delivered.promise).map((
    message,
  ) => [message.op, "keys" in message && message.keys]);
  assertEquals(found, [["python-graph", ["one"]], ["failed-graph", ["deadly"]], ["python-graph", ["two"]]]);
  assertEquals(asked, ["one deadly two", "one deadly two", "one", "deadly", "deadly", "two"]);
});

Deno.test("A graph that crashes workers does not fail another client's graph if workers join one by one", async () => {
  const delivered = new Map<ClientId, string>();
  const all = Promise.withResolvers<void>();
  const asked: string[][] = []; // what each worker was asked for
  let together: string[] = [];
  const queue: GraphQueue = new GraphQueue({
    chooseWorker: (tried) => {
      const address = `tls://10.0.0.1:${asked.length}` as Address; // the only live worker
      return tried.has(address) ? undefined : address;
    },
    materialise: async (graphs, worker) => {
      const keys = graphs.flatMap(({ keys }) => keys);
      const own = together;
      own.push(...keys);
      // lets the other requests start in this event-loop turn
      await new Promise((resolve) => setTimeout(resolve));
      if (own.includes("deadly")) {
        if (own === together) startWorker();
        throw new CommClosed(worker, "Connection was closed by the peer");
      }
      return graphs.map(({ keys }) => ({ op: "python-graph", keys, rows: [] }) as never);
    },
    deliver: (client, messages) => {
      delivered.set(client, messages.map(({ op }) => op).join());
      if (delivered.size === 2) all.resolve();
    },
    onWait: () => {},
    onMaking: () => {},
    noWorkersTimeout: Infinity,
    clock: systemClock,
  });
  const startWorker = () => {
    asked.push(together = []);
    queue.workerJoined(`tls://10.0.0.1:${asked.length}` as Address);
  };
  startWorker();
  queue.receive(ALICE, [graphOf("deadly")]);
  queue.receive(BOB, [graphOf("good")]);
  await all.promise;
  assertEquals(Object.fromEntries(delivered), { alice: "failed-graph", bob: "python-graph" });
  assertEquals(asked, [["deadly", "good"], ["deadly"], ["deadly"], ["good"]]);
});

Deno.test("A graph fails like Dask's tasks if no Python worker joins in time", async () => {
  const delivered = Promise.withResolvers<readonly ClientMessage[]>();
  const waits: number[] = [];
  const queue = new GraphQueue({
    chooseWorker: () => undefined,
    materialise: () => Promise.reject(new Error("nobody is there")),
    deliver: (_client, messages) => delivered.resolve(messages),
    onWait: (_client, graphs) => waits.push(graphs),
    onMaking: () => {},
    noWorkersTimeout: 0.01,
    clock: systemClock,
  });
  queue.receive(ALICE, [graphOf("x")]);
  const [message] = await delivered.promise;
  assert(message?.op === "failed-graph" && message.exception instanceof Uint8Array);
  const { name, message: text } = decodeError(message.exception);
  assertEquals([message.keys, name, waits], [["x"], "NoWorkerError", [1, 0]]);
  assertStringIncludes(text, "could not run within 0.01 s: no Python worker was available");
});

Deno.test("A graph does not fail because workers are retired, however many", async () => {
  const delivered = Promise.withResolvers<readonly ClientMessage[]>();
  let workers = 0;
  const queue: GraphQueue = new GraphQueue({
    chooseWorker: () => `tls://10.0.0.1:${++workers}` as Address,
    materialise: (graphs, worker) => {
      if (workers > 5) {
        return Promise.resolve(graphs.map(({ keys }) => ({ op: "python-graph", keys, rows: [] }) as never));
      }
      queue.workerRetired(worker);
      throw new CommClosed(worker, "Connection was closed by the peer");
    },
    deliver: (_client, messages) => delivered.resolve(messages),
    onWait: () => {},
    onMaking: () => {},
    noWorkersTimeout: Infinity,
    clock: systemClock,
  });
  queue.receive(ALICE, [graphOf("x")]);
  assertEquals((await delivered.promise).map(({ op }) => op), ["python-graph"]);
});

Deno.test("Graphs continue with the next Python worker after crashing all existing ones", async () => {
  const delivered = Promise.withResolvers<readonly ClientMessage[]>();
  const [one, two, later] = [1, 2, 3].map((port) => `tls://10.0.0.1:${port}` as Address);
  let alive: readonly (Address | undefined)[] = [one, two];
  const queue: GraphQueue = new GraphQueue({
    chooseWorker: (tried) => alive.find((worker) => worker !== undefined && !tried.has(worker)),
    materialise: (graphs, worker) => {
      if (worker === later) {
        return Promise.resolve(graphs.map(({ keys }) => ({ op: "python-graph", keys, rows: [] }) as never));
      }
      alive = alive.filter((other) => other !== worker);
      throw new CommClosed(worker, "Connection was closed by the peer");
    },
    deliver: (_client, messages) => delivered.resolve(messages),
    onWait: (_client, graphs) => {
      if (graphs === 0) return;
      alive = [later];
      setTimeout(() => queue.workerJoined(later as Address));
    },
    onMaking: () => {},
    noWorkersTimeout: Infinity,
    clock: { ...systemClock, timer: (_, callback) => systemClock.timer(0, callback) },
  });
  const graphs = ["x", "y"].map((key) => graphOf(key));
  queue.receive(ALICE, graphs);
  assertEquals((await delivered.promise).map(({ op }) => op), ["python-graph", "python-graph"]);
});

Deno.test("A graph retries the only Python worker if it closed the connection but is still registered", async () => {
  const delivered = Promise.withResolvers<readonly ClientMessage[]>();
  const worker = "tls://10.0.0.1:1" as Address;
  const delays: number[] = [];
  let tries = 0;
  const queue = new GraphQueue({
    chooseWorker: (tried) => tried.has(worker) ? undefined : worker,
    materialise: (graphs) => {
      if (++tries === 1) return Promise.reject(new CommClosed(worker, "Connection was closed by the peer"));
      return Promise.resolve(graphs.map(({ keys }) => ({ op: "python-graph", keys, rows: [] }) as never));
    },
    deliver: (_client, messages) => delivered.resolve(messages),
    onWait: (_client, graphs) => delivered.reject(new Error(`${graphs} graphs wait`)),
    onMaking: () => {},
    noWorkersTimeout: Infinity,
    clock: {
      ...systemClock,
      timer: (milliseconds, callback) => {
        delays.push(milliseconds);
        queueMicrotask(callback);
        return () => {};
      },
    },
  });
  queue.receive(ALICE, [graphOf("x")]);
  assertEquals((await delivered.promise).map(({ op }) => op), ["python-graph"]);
  assertEquals([tries, delays], [2, [1000]]);
});

Deno.test("GraphQueue reports a worker as materializing until its last request has finished", async () => {
  const host = new HeldHost();
  for (const client of [ALICE, BOB]) host.queue.receive(client, [graphOf(client)]);
  assertEquals([...host.making], [ONE]);
  host.requests[0]?.answer();
  await host.until(() => host.delivered.length === 1);
  assertEquals([...host.making], [ONE]);
  host.requests[1]?.endWorker();
  await host.until(() => host.requests.length === 3);
  assertEquals([...host.making], [TWO]);
  host.queue.forget(BOB);
  await host.until(() => host.making.size === 0);
});

Deno.test("GraphQueue.whenDeliveredIfNeeded waits for all messages if a fire-and-forget is pending", async () => {
  const host = new HeldHost();
  const { queue, requests } = host;
  queue.receive(ALICE, [graphOf("x")]);
  assertEquals(
    [queue.whenDeliveredIfNeeded(ALICE), queue.whenDeliveredIfNeeded(BOB)],
    [undefined, undefined],
  );
  queue.receive(ALICE, [graphOf("y"), { op: "fire-and-forget", keys: ["y" as Key] }]);
  const delivered = queue.whenDeliveredIfNeeded(ALICE)?.then(() => [...host.delivered]);
  requests[0]?.answer();
  await host.until(() => requests.length === 2);
  requests[1]?.answer();
  assertEquals(await delivered, ["python-graph", "python-graph", "fire-and-forget"]);
  assertEquals(queue.whenDeliveredIfNeeded(ALICE), undefined);
});

/** A graph as `submit` sends it. */
const CALL = graphOf("x", { order: { ["x" as Key]: 0 } });

Deno.test("GraphQueue sends a small graph to a second worker if the first is slow, and uses the first reply", async () => {
  for (const first of [0, 1]) {
    const host = new HeldHost();
    const { queue, requests, clock } = host;
    queue.receive(ALICE, [CALL]);
    assertEquals([...clock.timers.values()], [1000]);
    clock.expire();
    await host.until(() => requests.length === 2);
    requests[first]?.answer();
    await host.until(() => host.delivered.length > 0 && host.making.size === 0);
    assertEquals([requests.map(({ worker }) => worker), host.delivered], [[ONE, TWO], ["python-graph"]]);
    assertEquals([requests[1 - first]?.signal.aborted, clock.timers.size], [true, 0]);
  }
});

Deno.test("GraphQueue asks no second worker for a graph that is answered in time or may be large", async () => {
  const host = new HeldHost();
  host.queue.receive(ALICE, [CALL]);
  host.requests[0]?.answer();
  await host.until(() => host.delivered.length > 0);
  assertEquals([host.requests.length, host.clock.timers.size], [1, 0]);
  const heavy = { ...CALL, expression: new Serialized({}, [new Uint8Array(2 ** 20)]) };
  for (const graphs of [[CALL, graphOf("collection")], [heavy, heavy], Array(1001).fill(CALL)]) {
    const { queue, clock } = new HeldHost();
    queue.receive(ALICE, graphs);
    assertEquals(clock.timers.size, 0);
    queue.close();
  }
});

Deno.test("GraphQueue counts the second worker towards a graph's three attempts", async () => {
  const host = new HeldHost();
  const { queue, requests, clock } = host;
  queue.receive(ALICE, [CALL]);
  clock.expire();
  await host.until(() => requests.length === 2);
  requests[0]?.endWorker();
  await host.until(() => !host.making.has(ONE));
  assertEquals(requests[1]?.signal.aborted, false);
  requests[1]?.endWorker();
  await host.until(() => requests.length === 3);
  assertEquals(clock.timers.size, 0);
  requests[2]?.endWorker();
  await host.until(() => host.delivered.length > 0);
  assertEquals([requests.length, host.delivered], [3, ["failed-graph"]]);
});

for (const doesLeave of [false, true]) {
  const until = doesLeave ? "its client has left" : "that is delivered";
  Deno.test(`A graph that takes a Future of another client's earlier graph waits until ${until}`, async () => {
    const host = new HeldHost();
    host.queue.receive(ALICE, [graphOf("large", { keys: ["large", "own"] as Key[] })]);
    host.queue.receive(BOB, [graphOf("small")]);
    host.queue.receive("carol" as ClientId, [graphOf("other")]);
    const [large, small, other] = host.requests;
    small?.answer("large");
    other?.answer("own"); // a key that the graph defines itself
    await host.until(() => host.keys.length > 0);
    assertEquals(host.keys, ["other"]);
    if (doesLeave) host.queue.forget(ALICE);
    else large?.answer("small"); // a later graph is not waited for
    await host.until(() => host.keys.includes("small"));
    assertEquals(host.keys, doesLeave ? ["other", "small"] : ["other", "large,own", "small"]);
  });
}

Deno.test("A release that waits behind a graph does not free a value that was scattered since", async () => {
  const host = new HeldHost();
  const release = { op: "client-releases-keys", keys: ["again", "old"] as Key[] } as const;
  host.queue.receive(ALICE, [graphOf("a"), release]);
  host.queue.receive(ALICE, [release]);
  host.queue.dropReleasesOf(ALICE, ["again" as Key]);
  host.requests[0]?.answer();
  await host.until(() => host.keys.length === 3);
  assertEquals(host.keys, ["a", "old", "old"]);
});

Deno.test("GraphQueue can queue more messages than the argument limit of a call", () => {
  const { queue } = new HeldHost();
  queue.receive(ALICE, [graphOf("one")]);
  const releases = new Array(200_000).fill({ op: "client-releases-keys", keys: ["x"] });
  queue.receive(ALICE, [...releases, { op: "fire-and-forget", keys: ["one"] }]);
  assert(queue.whenDeliveredIfNeeded(ALICE) !== undefined);
  queue.close();
});

Deno.test("GraphQueue gives a worker a limited number of bytes at a time, and keeps the order", async () => {
  const host = new HeldHost();
  const sized = (mib: number, i: number) =>
    graphOf(`${i}`, { expression: new Serialized({}, [new Uint8Array(mib * 2 ** 20)]) });
  host.queue.receive(ALICE, [40, 6, 6, 6, 0].map(sized));
  for (const [i, keys] of ["0", "012", "01234"].entries()) {
    await host.until(() => host.requests.length > i);
    const before = host.keys.length;
    host.requests[i]?.answer();
    await host.until(() => host.keys.length > before);
    assertEquals(host.keys.join(""), keys);
  }
});

Deno.test("Graphs that wait for the first worker announce their keys, and don't hold back a flush", async () => {
  const host = new HeldHost();
  const announced: string[] = [];
  host.chooseWorker = () => undefined;
  Object.assign(host, {
    onWait: (_: ClientId, count: number, keys: Key[], cancelled: Key[]) =>
      announced.push([count, ...keys, ...cancelled.map((key) => `-${key}`)].join(" ")),
  });
  const flush = { op: "publish_flush_batched_send", uid: "u" } as const;
  host.queue.receive(ALICE, [graphOf("x"), flush]);
  host.queue.receive(ALICE, [graphOf("y"), { op: "client-releases-keys", keys: ["x" as Key] }, flush]);
  assertEquals([announced, host.delivered], [["1 x", "2 y"], [flush.op, flush.op]]);
  const cancel = (key: string) =>
    ({ op: "cancel-keys", keys: [key as Key], force: false, reason: "", msg: null }) as const;
  host.queue.receive(ALICE, [cancel("y"), graphOf("z"), cancel("z"), cancel("w"), graphOf("w")]);
  assertEquals(announced.at(-1), "4 w -y -z");
  const delivered = host.queue.whenDeliveredIfNeeded(ALICE, true);
  assert(delivered !== undefined, "shared graphs outlive their client");
  host.queue.close();
  await delivered;
});
