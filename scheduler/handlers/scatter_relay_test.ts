import { assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { UpdateData } from "../../protocol/messages/types/update_data.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { CheckData } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { type ScatterHost, ScatterRelay } from "./scatter_relay.ts";

const WORKER = "tcp://127.0.0.1:1" as Address;

/**
 * Scatters a value to one worker. Returns the operations that the worker received.
 *
 * @param frees The worker's successive replies: how many of three `free-keys` it has processed.
 */
async function asked(
  { isPython = false, wasFreed = false, leaves = false, isOfPython = false, isWanted = false },
  frees: number[] = [],
): Promise<string[]> {
  const operations: string[] = [];
  const host = {
    pool: {
      call: (_worker: Address, { op }: { readonly op: string }, { data }: { readonly data: object }) => {
        operations.push("x" in data ? op : "count");
        return Promise.resolve({ status: "OK", frees: frees.shift() });
      },
    },
    state: {
      clients: { has: () => true, isWanted: () => isWanted },
      workers: {
        acceptsScatteredValues: () => !(leaves && operations.includes("wait")),
        isOpenToPython: () => true,
        freesOf: () => 3,
        wasToldToFree: () => wasFreed,
        willFree: (_worker: Address, _key: Key, frees: number) => wasFreed && frees < 3,
      },
    },
    driver: {
      waitForWorkers: () => Promise.resolve([WORKER]),
      waitUntilFreed: () => {
        operations.push("wait");
        return Promise.resolve();
      },
      onClientMessages: () => {},
    },
    clock: { sleep: () => Promise.resolve(void operations.push("sleep")) },
    peers: { hurry: () => isPython, isPythonClient: () => isOfPython },
  } as unknown as ScatterHost;
  await new ScatterRelay(host).scatter({
    op: "scatter",
    client: "c" as ClientId,
    data: { x: serializeValue(1) },
    workers: null,
    broadcast: false,
    timeout: 1,
  }, new AbortController().signal);
  return operations;
}

Deno.test("ScatterRelay waits until a Python worker has freed a value before sending it again", async () => {
  assertEquals(await asked({ isPython: true, wasFreed: true }), ["wait", "update_data"]);
  assertEquals(await asked({ isPython: true, wasFreed: false }), ["update_data"]);
  assertEquals(await asked({ isPython: false, wasFreed: true }), ["update_data"]);
});

Deno.test("ScatterRelay waits for releases that the request of a Python client may have overtaken", async () => {
  assertEquals(await asked({ isOfPython: true, isWanted: true }), ["sleep", "update_data"]);
  assertEquals(await asked({ isOfPython: true }), ["update_data"]);
  assertEquals(await asked({ isWanted: true }), ["update_data"]);
});

Deno.test("ScatterRelay does not dial a worker that has left meanwhile", async () => {
  assertEquals(await asked({ isPython: true, wasFreed: true, leaves: true }), ["wait"]);
});

Deno.test("ScatterRelay sends a value again after the worker has processed the free-keys for it", async () => {
  const operations = await asked({ isPython: false, wasFreed: true }, [2, 2, 3, 3]);
  assertEquals(operations, ["update_data", "count", "sleep", "count", "update_data"]);
});

Deno.test("ScatterRelay resends a value that was freed while another worker was storing its share", async () => {
  const slow = "tcp://127.0.0.1:2" as Address;
  /**
   * `free-keys` sent to the first worker. The one for its value comes just before the slow worker replies.
   */
  let orders = 0;
  const said: unknown[] = [];
  const host = {
    pool: {
      call: async (worker: Address) => {
        if (worker !== slow) return { frees: orders };
        await nextTurn();
        orders = 1;
        return { frees: 0 };
      },
    },
    state: {
      clients: { has: () => true },
      workers: {
        acceptsScatteredValues: () => true,
        isOpenToPython: () => true,
        freesOf: () => 0,
        wasToldToFree: (worker: Address) => worker === WORKER && orders > 0,
        willFree: (worker: Address, _key: Key, frees: number) => worker === WORKER && orders > frees,
      },
    },
    driver: {
      waitForWorkers: () => Promise.resolve([WORKER, slow]),
      waitUntilFreed: () => Promise.resolve(),
      onClientMessages: (_client: ClientId, [message]: { frees: object }[]) =>
        said.push({ ...message?.frees }),
    },
    peers: { hurry: () => false, isPythonClient: () => false },
  } as unknown as ScatterHost;
  const data = { x: serializeValue(1), y: serializeValue(2) };
  const request = { op: "scatter", client: "c" as ClientId, data, workers: null, broadcast: false } as const;
  await new ScatterRelay(host).scatter({ ...request, timeout: 1 }, new AbortController().signal);
  assertEquals(said, [{ [WORKER]: 1, [slow]: 0 }]);
});

const OTHER = "tcp://127.0.0.1:2" as Address;

/** Two fake workers, with a hook that runs while they store values. */
class TwoWorkers {
  readonly gone = new Set<Address>();
  /** Keys that the first worker was told to free, in order. */
  readonly freed: string[] = [];
  readonly relay: ScatterRelay;
  #said: UpdateData | undefined;

  constructor(whileTaking: (worker: Address) => Promise<void> | void) {
    this.relay = new ScatterRelay({
      pool: {
        call: async (worker: Address) => {
          await whileTaking(worker);
          return { frees: this.freed.length };
        },
      },
      state: {
        clients: { has: () => true },
        workers: {
          acceptsScatteredValues: (worker: Address) => !this.gone.has(worker),
          isOpenToPython: () => true,
          freesOf: () => this.freed.length,
          wasToldToFree: () => false,
          willFree: (worker: Address, key: Key, frees: number) =>
            worker === WORKER && this.freed.includes(key, frees),
        },
      },
      driver: {
        waitForWorkers: () => Promise.resolve([WORKER, OTHER]),
        onClientMessages: (_client: ClientId, [message]: UpdateData[]) => this.#said = message,
        handle: () => {},
      },
      peers: { isPythonClient: () => false },
    } as unknown as ScatterHost);
  }

  /** Returns the holders that are announced, and have not left. */
  async scatter(...keys: string[]): Promise<Address[][]> {
    const data = Object.fromEntries(keys.map((key) => [key, serializeValue(key)]));
    const request = {
      op: "scatter",
      client: "c" as ClientId,
      data,
      workers: null,
      broadcast: false,
    } as const;
    await this.relay.scatter({ ...request, timeout: 1 }, new AbortController().signal);
    return Object.values(this.#said?.who_has ?? {}).map((all) => all.filter((one) => !this.gone.has(one)));
  }
}

Deno.test("ScatterRelay does not treat a freed value as stored because its worker stored another one later", async () => {
  let given = 0;
  const workers: TwoWorkers = new TwoWorkers((worker) => {
    if (worker === WORKER && ++given === 2) workers.freed.push("x"); // it gets "y" in place of the other
  });
  workers.gone.add(OTHER);
  assertEquals([await workers.scatter("x", "y"), given], [[[WORKER], [WORKER]], 4]);
});

Deno.test("ScatterRelay skips a worker that retires while storing a value, but not one that crashes", async () => {
  const scatter = (isRetired: boolean) => {
    const workers: TwoWorkers = new TwoWorkers((worker) => {
      if (worker !== WORKER) return;
      workers.gone.add(WORKER);
      if (isRetired) workers.relay.workerRetired(WORKER);
      throw new Error("it is gone");
    });
    return workers.scatter("x");
  };
  assertEquals(await scatter(true), [[OTHER]]);
  await assertRejects(() => scatter(false), Error, "it is gone");
});

Deno.test("ScatterRelay sends a value to another worker if its holder left during the scatter", async () => {
  const workers: TwoWorkers = new TwoWorkers(async (worker) => {
    if (worker === WORKER) return;
    await nextTurn();
    workers.gone.add(WORKER);
  });
  assertEquals(await workers.scatter("x", "y"), [[OTHER], [OTHER]]);
});

Deno.test("ScatterRelay continues its round-robin across requests", async () => {
  const workers = new TwoWorkers(() => {});
  const holders = [await workers.scatter("a", "b"), await workers.scatter("c"), await workers.scatter("d")];
  assertEquals(holders.flat(2), [WORKER, OTHER, WORKER, OTHER]);
});

/** Starts a broadcast to Python workers whose fetches time out. The test decides when they reply. */
async function slowBroadcast() {
  const workers = Array.from({ length: 20 }, (_, i) => `tcp://127.0.0.1:${i + 1}` as Address);
  const [fetches, copies] = [Promise.withResolvers<unknown>(), Promise.withResolvers<unknown>()];
  const timers = new Set<() => void>();
  const fetchers: Address[] = [];
  /** The messages to the state machine, with the worker that each is about. */
  const told: string[] = [];
  const relay = new ScatterRelay({
    pool: {
      openComms: [],
      call: (worker: Address, { op }: { readonly op: string }) => {
        if (op !== "gather") return fetchers.includes(worker) ? copies.promise : Promise.resolve({});
        fetchers.push(worker);
        return fetches.promise;
      },
    },
    clock: {
      now: () => 0,
      timer: (_: number, end: () => void) => (timers.add(end), () => timers.delete(end)),
    },
    state: {
      clients: { has: () => true },
      workers: {
        members: () => workers.map((address) => ({ address })),
        acceptsScatteredValues: () => true,
        isOpenToPython: () => true,
        freesOf: () => 0,
        wasToldToFree: () => false,
        willFree: () => false,
      },
    },
    driver: {
      waitForWorkers: () => Promise.resolve(workers),
      onClientMessages: (_client: ClientId, [{ op, who_has }]: [UpdateData]) =>
        told.push(`${op} ${Object.values(who_has).flat().length}`),
      onWorkerMessages: (worker: Address, [{ op, keys }]: [CheckData]) =>
        told.push(`${op} ${keys} ${worker}`),
      handle: ([{ op }]: [{ readonly op: string }]) => told.push(op),
    },
    peers: { isPythonClient: () => false },
  } as unknown as ScatterHost);
  const data = { x: serializeValue(new Uint8Array(2 ** 21)) };
  const request = { op: "scatter", client: "c" as ClientId, data, workers: null, broadcast: true } as const;
  const scattering = relay.scatter({ ...request, timeout: 1 }, new AbortController().signal);
  await nextTurn();
  for (const end of timers) end(); // including timers that these callbacks set
  await nextTurn();
  assertEquals(fetchers.length > 0, true);
  return { scattering, fetches, copies, told, checks: fetchers.map((worker) => `check-data x ${worker}`) };
}

Deno.test("ScatterRelay sends a broadcast itself if Python workers are slow to fetch it, and ignores late copies", async () => {
  const { scattering, fetches, copies, told, checks } = await slowBroadcast();
  copies.resolve({});
  await scattering;
  assertEquals(told.splice(0), ["update-data 20"]);
  fetches.resolve({ status: "partial-fail", keys: ["x"] });
  await nextTurn();
  assertEquals(told.sort(), checks.sort());
});

Deno.test("ScatterRelay frees no late copy before its broadcast is announced", async () => {
  const { scattering, fetches, copies, told, checks } = await slowBroadcast();
  fetches.resolve({ status: "OK" });
  await nextTurn();
  assertEquals(told, []);
  copies.resolve({});
  await scattering;
  await nextTurn();
  assertEquals([told.shift(), told.sort()], ["update-data 20", checks.sort()]);
});
