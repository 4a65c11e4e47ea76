import { assertEquals } from "@std/assert";
import { decodePickle, PyGlobal, PyObject } from "../../pickle/decode.ts";
import { encodePickle } from "../../pickle/encode.ts";
import { tracebackIn } from "./python_traceback.ts";

function object(name: string, state: Readonly<Record<string, unknown>>): PyObject {
  return new PyObject(new PyGlobal("tblib", name), [], new Map(Object.entries(state)));
}

function frame(name: string): PyObject {
  return object("Frame", { f_code: object("Code", { co_name: name, co_filename: "task.py" }) });
}

/** What `tblib` writes for a traceback. */
function pickled(outer: PyObject, line: number, next: unknown): unknown {
  const unpickle = new PyGlobal("tblib.pickling_support", "unpickle_traceback");
  return decodePickle(encodePickle(new PyObject(unpickle, [outer, line, next])));
}

Deno.test("tracebackIn has the frame that raised the exception first", () => {
  const inner = object("Traceback", { tb_frame: frame("g"), tb_lineno: 3, tb_next: null });
  const traceback = pickled(frame("f"), 5, inner);
  assertEquals(tracebackIn(["x", null, traceback]), "    at g (task.py:3)\n    at f (task.py:5)");
  assertEquals(tracebackIn(["x", null]), undefined);
});

Deno.test("tracebackIn reads no more than a hundred frames, and survives odd ones", () => {
  const loop = object("Traceback", { tb_frame: 1, tb_lineno: {} });
  (loop.state as Map<string, unknown>).set("tb_next", loop);
  const [first, ...lines] = (tracebackIn([pickled(frame("f"), 1, null)]) ?? "").split("\n");
  assertEquals([first, lines], ["    at f (task.py:1)", []]);
  const unpickle = new PyGlobal("tblib.pickling_support", "unpickle_traceback");
  const odd = tracebackIn([new PyObject(unpickle, [null, null, loop])])?.split("\n") ?? [];
  assertEquals([odd.length, odd[0]], [100, "    at ? (?:?)"]);
});
