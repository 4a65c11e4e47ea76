import { assertEquals, assertRejects } from "@std/assert";
import { CommTimeoutError } from "../core/errors.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { systemIds } from "../../internal/ids.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import {
  gatherFromWorkers,
  type GatherSource,
  getDataInParts,
  getDataWithRetries,
} from "./gather_from_workers.ts";

const [A, B] = ["tcp://10.0.0.1:1", "tcp://10.0.0.2:1"] as Address[] as [Address, Address];
const [X, Y] = ["x", "y"] as Key[] as [Key, Key];
const VALUE = serializeValue(1);

/** A fake source with the given holders, whose workers give scripted replies in order. */
function source(
  holders: Readonly<Record<Key, readonly Address[]>>,
  answers: Readonly<Record<Address, (Readonly<Record<Key, Serialized>> | undefined)[]>>,
) {
  const asked: [Address, readonly Key[]][] = [];
  const lacking: [Address, readonly Key[]][] = [];
  const made: GatherSource = {
    holders: (keys) => new Map(keys.map((key) => [key, holders[key] ?? []])),
    ask: (worker, keys) => {
      asked.push([worker, keys]);
      const answer = answers[worker]?.shift();
      return Promise.resolve(answer && new Map(Object.entries(answer) as [Key, Serialized][]));
    },
    onLacking: (worker, keys) => void lacking.push([worker, keys]),
  };
  return { source: made, asked, lacking };
}

Deno.test("gatherFromWorkers asks each worker once for all of its keys", async () => {
  const { source: given, asked } = source({ [X]: [A, B], [Y]: [A] }, { [A]: [{ [X]: VALUE, [Y]: VALUE }] });
  const { data, missing } = await gatherFromWorkers([X, Y], given, undefined);
  assertEquals([...data], [[X, VALUE], [Y, VALUE]]);
  assertEquals([asked, missing], [[[A, [X, Y]]], []]);
});

Deno.test("gatherFromWorkers asks the next holder for keys that a worker lacks, and reports them", async () => {
  const { source: given, asked, lacking } = source({ [X]: [A, B] }, { [A]: [{}], [B]: [{ [X]: VALUE }] });
  const { data, missing } = await gatherFromWorkers([X], given, undefined);
  assertEquals([data.get(X), missing], [VALUE, []]);
  assertEquals([asked, lacking], [[[A, [X]], [B, [X]]], [[A, [X]]]]);
});

Deno.test("gatherFromWorkers does not report the keys of an unreachable worker as lacking", async () => {
  const { source: given, lacking } = source({ [X]: [A] }, { [A]: [undefined] });
  const { data, missing } = await gatherFromWorkers([X, Y], given, undefined);
  assertEquals([data.size, missing, lacking], [0, [Y, X], []]);
});

Deno.test("getDataInParts ignores values that are not serialized, and keys that were not requested", async () => {
  const data = { [X]: 7 as never, other: VALUE };
  const inline = [null, VALUE.frames[0] ?? null, Uint8Array.of(2)];
  const results = await getDataInParts([X, Y], () => Promise.resolve({ status: "OK", data, inline }));
  assertEquals([...results], [[Y, VALUE]]);
});

Deno.test("gatherFromWorkers cancels the other requests when one throws, and waits for them", async () => {
  let ended = false;
  const given: GatherSource = {
    holders: () => new Map([[X, [A]], [Y, [B]]]),
    ask: async (worker, _keys, signal) => {
      if (worker === A) throw new TypeError("broken");
      try {
        return await orAborted(new Promise<never>(() => {}), signal);
      } finally {
        ended = true;
      }
    },
  };
  await assertRejects(() => gatherFromWorkers([X, Y], given, undefined), TypeError, "broken");
  assertEquals(ended, true);
});

Deno.test("getDataWithRetries retries a busy worker with back-off and jitter", async () => {
  const slept: number[] = [];
  const clock = {
    ...systemClock,
    sleep: (milliseconds: number) => {
      slept.push(milliseconds);
      return Promise.resolve();
    },
  };
  let left = 6;
  const ask = () =>
    Promise.resolve(
      left-- === 0 ? { status: "OK", data: { [X]: VALUE } } as const : { status: "busy" } as const,
    );
  const { signal } = new AbortController();
  const ids = { ...systemIds, random: () => 0.5 };
  assertEquals([...await getDataWithRetries([X as never], ask, { clock, ids }, signal)], [[X, VALUE]]);
  assertEquals(slept, [150, 300, 600, 1200, 2000, 2000]);
  left = 1;
  await getDataWithRetries([X as never], ask, { clock, ids: { ...systemIds, random: () => 0 } }, signal);
  assertEquals(slept.at(-1), 112.5);
});

Deno.test("getDataWithRetries gives up when its signal is aborted", async () => {
  const signal = AbortSignal.abort(new TypeError("the end"));
  const busy = () => Promise.resolve({ status: "busy" } as const);
  await assertRejects(
    () => getDataWithRetries([X as never], busy, { clock: systemClock, ids: systemIds }, signal),
    TypeError,
    "the end",
  );
});

Deno.test("getDataWithRetries stops waiting for a busy worker when another request to it times out", async () => {
  const platform = { clock: { ...systemClock, sleep: () => Promise.resolve() }, ids: systemIds };
  const { signal } = new AbortController();
  const errors = [1, 2].map((n) => new CommTimeoutError(A, `no answer ${n}`));
  let [asked, last] = [0, errors[0]];
  const busy = () => {
    if (++asked === 3) last = errors[1]; // the first error predates this call, so it is ignored
    return Promise.resolve({ status: "busy" } as const);
  };
  await assertRejects(
    () => getDataWithRetries([X], busy, platform, signal, () => last),
    CommTimeoutError,
    "no answer 2",
  );
  assertEquals(asked, 3);
});

Deno.test("getDataInParts gives the other results if one is too large, and throws if all are", async () => {
  const ask = (keys: readonly Key[]) =>
    keys.includes(X)
      ? Promise.reject(Object.create(MessageTooLarge.prototype))
      : Promise.resolve({ status: "OK", data: { [Y]: VALUE } } as const);
  assertEquals([...await getDataInParts([X, Y], ask)], [[Y, VALUE]]);
  await assertRejects(() => getDataInParts([X], ask), MessageTooLarge);
});
