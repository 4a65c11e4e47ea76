import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStrictEquals,
  assertThrows,
} from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { systemClock } from "../../internal/async/clock.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed, CommTimeoutError } from "../../comm/core/errors.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { listen } from "../../comm/core/listen.ts";
import { UnansweredError } from "../../comm/rpc/min_transfer_rate.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { tapLog } from "../../tests/support/logs.ts";
import { TestCa } from "../../tests/support/pki/pki.ts";
import type { Fetched } from "./fetch_batcher.ts";
import { ResultFetcher, valuesOf } from "./result_fetcher.ts";
import { whileWorkerAlive } from "./worker_liveness.ts";
import { FetchRetries } from "./fetch_retries.ts";
import { KeyRecord, KeyRef } from "../state/key_state.ts";

const WORKER = "tls://127.0.0.1:1" as Address;
const NOWHERE = "tcp://127.0.0.1:1" as Address;

function finished(workers: readonly Address[], key = "x"): KeyRef {
  const record = new KeyRecord(key as Key, 0);
  record.workers = workers;
  record.status = "finished";
  return new KeyRef(record, 0, 0, undefined);
}

Deno.test("ResultFetcher retries a busy worker without asking others", async () => {
  const answers = [{ status: "busy" }, { status: "OK", data: { x: serializeValue(7) } }];
  let asked = 0;
  await using accepted = new AsyncDisposableStack(); // closing a listener leaves its connections open
  const listener = await listen("tcp://127.0.0.1:0", {
    onComm: async (comm) => {
      accepted.use(comm);
      while (asked < answers.length) {
        await comm.read();
        await comm.write(answers[asked++]);
      }
    },
  });
  const worker = listener.contactAddress;
  await using pool = new ConnectionPool();
  const states = [finished([worker]), finished([worker])]; // asked for in two turns
  const fetched: Fetched = new Map();
  assertEquals(await new ResultFetcher(pool, NOWHERE, systemPlatform).fetch(states, fetched, undefined), []);
  assertEquals([valuesOf(states, fetched), asked], [[7, 7], 2]);
  await pool.close();
  await listener.close();
});

Deno.test("ResultFetcher asks the scheduler if a busy worker did not answer another request", async () => {
  const answers = ["busy", "silence", "busy"];
  const asked: Address[] = [];
  const pool = {
    openComms: [] as Comm[],
    call(address: Address, { op }: { op: string }): Promise<unknown> {
      if (op === "who_has") return Promise.resolve({ x: [WORKER] });
      asked.push(address);
      if (address === NOWHERE) return Promise.resolve({ status: "OK", data: { x: serializeValue(7) } });
      const answer = answers.shift();
      if (answer === "busy") return Promise.resolve({ status: "busy" });
      return Promise.reject(new UnansweredError({ peerAddress: address } as Comm, 1000, false));
    },
  } as Pick<ConnectionPool, "call" | "openComms">;
  const sleep = (milliseconds: number, signal?: AbortSignal) =>
    orAborted(milliseconds < 1000 ? nextTurn() : new Promise<void>(() => {}), signal);
  const platform = { ...systemPlatform, clock: { ...systemClock, sleep } };
  const fetcher = new ResultFetcher(pool, NOWHERE, platform);
  await Promise.all([1, 2].map(() => fetcher.fetch([finished([WORKER])], new Map(), undefined)));
  assertEquals(asked.filter((address) => address === WORKER).length, 3);
  assertEquals(asked.filter((address) => address === NOWHERE).length, 2);
});

Deno.test("ResultFetcher retries only a worker that was slow to accept a connection", async () => {
  const slow = new CommTimeoutError(WORKER, "no answer");
  const mute = new UnansweredError({ peerAddress: WORKER } as Comm, 1000, false);
  const cases = [[[slow], 1], [[slow, slow], 3], [[mute], 3]] as const;
  for (const [errors, expected] of cases) {
    const failures = [...errors];
    let relayed = 0;
    const pool = {
      openComms: [] as Comm[],
      call(address: Address, { op }: { op: string }): Promise<unknown> {
        if (op === "who_has") return Promise.resolve({ x: [] });
        if (address === NOWHERE) relayed++;
        else if (failures.length > 0) return Promise.reject(failures.shift());
        return Promise.resolve({ status: "OK", data: { x: serializeValue(7) } });
      },
    } as Pick<ConnectionPool, "call" | "openComms">;
    const fetcher = new ResultFetcher(pool, NOWHERE, systemPlatform);
    for (let i = 0; i < 3; i++) await fetcher.fetch([finished([WORKER])], new Map(), undefined);
    assertEquals(relayed, expected);
  }
});

Deno.test("ResultFetcher reports more lost results than a function call can take as arguments", async () => {
  const pool = {
    openComms: [] as Comm[],
    call: () => Promise.resolve({ status: "error", keys: ["x"] }),
  } as Pick<ConnectionPool, "call" | "openComms">;
  const states = Array.from({ length: 200_000 }, () => finished([]));
  const missing = await new ResultFetcher(pool, NOWHERE, systemPlatform).fetch(states, new Map(), undefined);
  assertEquals(missing.length, states.length);
});

Deno.test("ResultFetcher warns once if either side refuses the other's certificate", async () => {
  const [ours, other] = [await TestCa.make(), await TestCa.make("other")];
  const worker = await loadCommOptions(await ours.security(), "worker");
  const [stranger, refused] = [await other.security(), { ...await other.security(), tlsCaFile: ours.pem }];
  await using listener = await listen("tls://127.0.0.1:0", { ...worker, onComm: (comm) => comm.abort() });
  const { contactAddress: address } = listener;
  const lines: string[] = [];
  using _tap = tapLog((line) => lines.push(line));
  for (const security of [stranger, refused]) {
    lines.length = 0;
    await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
    const gatherer = new ResultFetcher(pool, "inproc://nobody" as Address, systemPlatform);
    for (let i = 0; i < 2; i++) {
      await assertRejects(() => gatherer.fetch([finished([address])], new Map(), undefined), CommClosed);
    }
    const warnings = lines.filter((line) => line.includes("distributed.client - WARNING"));
    assertEquals(warnings.length, 1, lines.join("\n"));
    assert(warnings[0]?.includes(`Cannot fetch from ${address}, asking the scheduler: `), warnings[0]);
    assertMatch(
      warnings[0] ?? "",
      security === stranger
        ? /: TLS connection .* refused: its cert/
        : /closed the connection .*refuses the certificate/,
    );
  }
});

/** A clock whose sleeps end immediately. */
const HASTY = {
  ...systemClock,
  sleep: () => Promise.resolve(),
  timer: (_: number, callback: () => void) => systemClock.timer(0, callback),
};

Deno.test("whileWorkerAlive aborts a call whose worker was removed, and stops polling afterwards", async () => {
  let checks = 0;
  const look = () => Promise.resolve(++checks === 3 ? new CommClosed(WORKER, "it is gone") : undefined);
  const hangs = (signal: AbortSignal) => orAborted(new Promise<never>(() => {}), signal);
  await assertRejects(() => whileWorkerAlive(hangs, look, undefined, HASTY), CommClosed, "it is gone");
  assertEquals(checks, 3);
  assertEquals(await whileWorkerAlive(() => Promise.resolve(1), look, undefined, systemClock), 1);
  assertEquals(checks, 3);
});

Deno.test("whileWorkerAlive aborts a call if the check fails, or the caller aborts", async () => {
  const hangs = (signal: AbortSignal) => orAborted(new Promise<never>(() => {}), signal);
  const fails = () => Promise.reject(new CommClosed(WORKER, "no scheduler"));
  await assertRejects(() => whileWorkerAlive(hangs, fails, undefined, HASTY), CommClosed, "no scheduler");
  const signal = AbortSignal.abort(new Error("enough"));
  await assertRejects(() => whileWorkerAlive(hangs, fails, signal, systemClock), Error, "enough");
});

Deno.test("Rounds waits longer each time, and gives up when the holders stay the same", () => {
  const retries = new FetchRetries();
  const state = finished([WORKER]);
  const failureOf = () => "Connection refused";
  assertEquals(Array.from({ length: 4 }, () => retries.failed(state, failureOf)), [0, 100, 200, 400]);
  state.record.workers = ["tls://127.0.0.1:2" as Address];
  const pauses = Array.from({ length: 9 }, () => retries.failed(state, failureOf));
  assertEquals([pauses[0], pauses[8]], [0, 2000]);
  const error = assertThrows(() => retries.failed(state, failureOf), CommClosed, "Connection refused");
  assertEquals(error.address, state.workers[0]);
  state.record.workers = [];
  assertStrictEquals(retries.failed(state, failureOf), 0);
});

Deno.test("ResultFetcher does not ask the scheduler for a batched result whose caller aborted", async () => {
  const asked = new Set<Address>();
  const states = Array.from({ length: 10 }, (_, i) => finished([WORKER], `x${i}`));
  const data = Object.fromEntries(states.slice(0, -1).map(({ key }) => [key, serializeValue(7)]));
  const pool = {
    openComms: [] as Comm[],
    call(address: Address): Promise<unknown> {
      asked.add(address);
      return nextTurn({ status: "OK", data });
    },
  } as Pick<ConnectionPool, "call" | "openComms">;
  const fetcher = new ResultFetcher(pool, NOWHERE, systemPlatform);
  const last = new AbortController();
  for (const { record } of states) record.nbytes = 2000;
  const fetches = states.map((state, i) =>
    fetcher.fetch([state], new Map(), i === 9 ? last.signal : undefined)
  );
  last.abort();
  const failed = (await Promise.allSettled(fetches)).filter(({ status }) => status === "rejected");
  assertEquals([failed.length, [...asked]], [1, [WORKER]]);
});
