import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { bodyOfSource, packTask } from "../../protocol/messages/types/opaque_deno_task.ts";
import type { OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { PyGlobal, PyObject } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import { DaskTaskDecoder } from "./dask_task_decoder.ts";

function pickled(value: unknown): OpaqueSpec {
  return new Pickled({ "pickled-obj": encodePickle(value), "compression": [] }, []);
}

function taskOf(body: Uint8Array): OpaqueSpec {
  const bytes = new PyGlobal("builtins", "bytes");
  return pickled(new PyObject(bytes, [packTask({ body, args: Uint8Array.of(0x90), references: [] })]));
}

Deno.test("DaskTaskDecoder gives each function to the executor once, and keeps the latest thousand", () => {
  const held = new Map<string, Uint8Array>();
  let added = 0;
  const functions = new DaskTaskDecoder({
    addFunction: (hash, body) => void (added++, held.set(hash, body)),
    removeFunctions: (hashes) => hashes.forEach((hash) => held.delete(hash)),
  });
  const first = bodyOfSource("first");
  const [hash, args, references] = functions.read(taskOf(first));
  assertEquals([held.get(hash), args, references], [first, Uint8Array.of(0x90), []]);
  for (let i = 0; i < 1500; i++) {
    functions.read(taskOf(bodyOfSource(String(i))));
    assertStrictEquals(functions.read(taskOf(first))[0], hash);
  }
  assertEquals([added, held.size], [1501, 1000]);
});

Deno.test("DaskTaskDecoder rejects Python tasks", () => {
  const functions = new DaskTaskDecoder({ addFunction: () => {}, removeFunctions: () => {} });
  for (const value of [new PyObject(new PyGlobal("dask._task_spec", "Task"), ["x"]), "text", null]) {
    assertThrows(() => functions.read(pickled(value)), TypeError, "This is a Python task");
  }
});
