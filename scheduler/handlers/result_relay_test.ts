import { assertEquals, assertMatch } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed, CommTimeoutError } from "../../comm/core/errors.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { ResultRelay, type ResultRelayHost } from "./result_relay.ts";

const [HOLDER, READER] = ["tls://10.0.0.1:1", "tls://10.0.0.2:2"] as [Address, Address];
const MIB = 2 ** 20;

function replyWith(keys: readonly string[]) {
  const value = new Serialized({ serializer: "pickle" }, [new Uint8Array(1)]);
  return { status: "OK", data: Object.fromEntries(keys.map((key) => [key, value])) };
}

/** Returns a relay for results of 40 MiB each, whose holder answers with `answer`. */
function relayWith(answer: (keys: readonly string[]) => unknown) {
  const reports: unknown[] = [];
  const relay = new ResultRelay({
    platform: systemPlatform,
    pool: { call: async (_to: Address, _op: unknown, { keys }: { keys: Key[] }) => await answer(keys) },
    state: {
      tasks: { sizeOf: () => 40 * MIB, whoHas: (keys: Key[]) => new Map(keys.map((key) => [key, [HOLDER]])) },
    },
    driver: { onWorkerMessages: (who: Address, [{ op }]: [{ op: string }]) => reports.push([who, op]) },
  } as unknown as ResultRelayHost);
  /** Returns the keys that a caller gets, or else the status or error of the reply. */
  const ask = async (keys: string[], isPython = true) => {
    const written = Promise.withResolvers<Record<string, unknown>>();
    const comm = {
      peerInfo: isPython ? {} : { javascript: {} },
      write: written.resolve,
      read: () => written.promise.then(() => "OK"),
    } as unknown as Comm;
    const request = { op: "get_data", keys: keys as Key[], who: READER } as const;
    const direct = await relay.serve(request, comm, new AbortController().signal);
    if (typeof direct === "object" && "status" in direct) return direct.status;
    const { data, exception_text: error } = await written.promise;
    return error ?? Object.keys(data as object);
  };
  return { ask, reports };
}

Deno.test("The scheduler is busy while it passes on 64 MiB of results, and not afterwards", async () => {
  const gate = Promise.withResolvers<void>();
  const { ask } = relayWith((keys) => gate.promise.then(() => replyWith(keys)));
  const admitted = [ask(["a"]), ask(["b"])];
  assertEquals(await ask(["c"]), "busy");
  gate.resolve();
  assertEquals([...await Promise.all(admitted), await ask(["c"])], [["a"], ["b"], ["c"]]);
});

Deno.test("A large request is cut for a Python worker, and refused so that others split it", async () => {
  const { ask } = relayWith(replyWith);
  assertEquals(await ask(["a", "a", "b"]), ["a"]);
  assertMatch(String(await ask(["a", "b"], false)), /MessageTooLarge/);
});

Deno.test("An unreachable holder is reported for the caller, but one broken connection is not", async () => {
  const errors = [new CommClosed(HOLDER, "closed"), new CommTimeoutError(HOLDER, "no answer")];
  const { ask, reports } = relayWith(() => Promise.reject(errors.shift()));
  assertEquals([await ask(["a"]), reports], [[], []]);
  assertEquals([await ask(["a"]), reports], [[], [[READER, "fetch-failed"]]]);
});
