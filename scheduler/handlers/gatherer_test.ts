import { assertEquals, assertRejects } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { systemIds } from "../../internal/ids.ts";
import { CommAuthError, CommClosed, CommTimeoutError } from "../../comm/core/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { Gatherer, type GatherHost } from "./gatherer.ts";

const A = "tcp://10.0.0.1:1" as Address;
const B = "tcp://10.0.0.2:1" as Address;
const X = "x" as Key;

type Answer = "busy" | "gone" | "refused" | "silence" | Readonly<Record<string, Serialized>>;

/** Fake workers that return scripted replies in order. */
function make(script: Readonly<Record<string, Answer[]>>, holders: readonly Address[]) {
  const lacking: [Address, readonly Key[]][] = [];
  const unreachable: [Address, readonly Key[], string][] = [];
  const asked: string[] = [];
  const slept: number[] = [];
  const pool = {
    call(address: Address): Promise<unknown> {
      asked.push(address);
      const answer = script[address]?.shift();
      if (answer === "refused") return Promise.reject(new CommAuthError(address, "not you"));
      if (answer === "silence") return Promise.reject(new CommTimeoutError(address, "no answer"));
      if (answer === undefined || answer === "gone") {
        return Promise.reject(new CommClosed(address, "gone"));
      }
      return Promise.resolve(answer === "busy" ? { status: "busy" } : { status: "OK", data: answer });
    },
  } as GatherHost["pool"];
  const clock: Clock = {
    ...systemClock,
    now: () => 0,
    sleep: (milliseconds, signal) => {
      slept.push(milliseconds);
      if (signal?.aborted === true) return Promise.reject(signal.reason);
      return new Promise((resolve) => void setTimeout(resolve)); // lets earlier replies be handled first
    },
    timer: () => () => {},
  };
  const orders = { count: 0 };
  const gatherer = new Gatherer(
    {
      workers: {
        isAbsent: () => false,
        isOpenToPython: () => true,
        whyExpired: () => undefined,
        freesOf: () => orders.count,
        willFree: (_worker, _key, frees) => orders.count > frees,
      },
      onUnreachable: (worker, keys, reason) => void unreachable.push([worker, keys, reason]),
      pool,
      holders: (keys) => new Map(keys.map((key) => [key, holders])),
      onLacking: (worker, keys) => void lacking.push([worker, keys]),
    },
    { clock, ids: { ...systemIds, random: () => 0.5 } },
  );
  return { gatherer, lacking, unreachable, asked, slept, orders };
}

const { signal } = new AbortController();

Deno.test("Gatherer does not report a value as missing if it was freed during the request", async () => {
  const { gatherer, lacking, orders } = make({ [A]: [{}, {}] }, [A]);
  const gathering = gatherer.gather([X], null, signal);
  orders.count++; // and it may have been scattered again
  assertEquals([await gathering, lacking], [{ status: "error", keys: [X] }, []]);
  await gatherer.gather([X], null, signal);
  assertEquals(lacking, [[A, [X]]]);
});

Deno.test("Gatherer retries a busy worker with increasing delays", async () => {
  const value = serializeValue(1);
  const { gatherer, asked, slept, lacking } = make({ [A]: ["busy", "busy", "busy", { [X]: value }] }, [A]);
  assertEquals(await gatherer.gather([X], null, signal), { status: "OK", data: { [X]: value } });
  assertEquals([asked.length, slept], [4, [150, 300, 600]]);
  assertEquals(lacking, []);
});

Deno.test("Gatherer gives up on busy workers when its signal is aborted", async () => {
  const controller = new AbortController();
  const { gatherer } = make({ [A]: Array<Answer>(10).fill("busy") }, [A]);
  controller.abort(new TypeError("the end"));
  await assertRejects(() => gatherer.gather([X], null, controller.signal), TypeError, "the end");
});

Deno.test("Gatherer reports a holder that lacks a key, and asks the next holder", async () => {
  const value = serializeValue(1);
  const { gatherer, lacking } = make({ [A]: [{}], [B]: [{ [X]: value }] }, [A, B]);
  assertEquals(await gatherer.gather([X], null, signal), { status: "OK", data: { [X]: value } });
  assertEquals(lacking, [[A, [X]]]);
});

Deno.test("Gatherer does not report the keys of an unreachable worker as missing", async () => {
  const { gatherer, lacking, asked } = make({ [A]: ["gone"] }, [A]);
  assertEquals(await gatherer.gather([X], null, signal), { status: "error", keys: [X] });
  assertEquals([asked, lacking], [[A], []]);
});

Deno.test("Gatherer asks the next holder, and reports one that is permanently unreachable", async () => {
  const value = serializeValue(1);
  const { gatherer, unreachable, asked } = make({ [A]: ["refused"], [B]: [{ [X]: value }] }, [A, B]);
  assertEquals(await gatherer.gather([X], null, signal), { status: "OK", data: { [X]: value } });
  assertEquals(asked, [A, B]);
  assertEquals(unreachable, [[A, [X], `worker ${A} seems to refuse the scheduler: not you`]]);
});

Deno.test("Gatherer does not wait for a worker that is busy with requests which it never answers", async () => {
  const Y = "y" as Key;
  const { gatherer, unreachable } = make({ [A]: ["busy", "silence", "busy"] }, [A]);
  const replies = await Promise.all([X, Y].map((key) => gatherer.gather([key], null, signal)));
  assertEquals(replies, [X, Y].map((key) => ({ status: "error", keys: [key] })));
  assertEquals(unreachable.map(([worker, keys]) => [worker, keys]), [[A, [Y]], [A, [X]]]);
});
