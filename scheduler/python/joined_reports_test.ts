import { assertEquals } from "@std/assert";
import { parseWorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { decodePickleWithNames, PyGlobal, PyObject } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { decodeError, encodeError } from "../../protocol/values/errors/remote_error.ts";
import { vettedReply, vettedReport } from "./joined_reports.ts";

const CALL = encodePickle(new PyObject(new PyGlobal("os", "getpid"), []));
const TASK = { key: "x", run_id: 1, startstops: [], stimulus_id: "s" };

const vetted = (message: Record<string, unknown>) =>
  vettedReport(parseWorkerStreamMessage(message as never) as never) as unknown as Record<string, unknown>;
const namesIn = (pickle: Uint8Array) => decodePickleWithNames(pickle).names.map(({ path }) => path);

Deno.test("An honest error of a joined worker keeps its class, stack, fields and cause", () => {
  class Late extends RangeError {}
  const exception = encodeError(Object.assign(new Late("late", { cause: new Error("why") }), { code: [7n] }));
  assertEquals(
    decodeError(vetted({ op: "task-erred", ...TASK, exception })["exception"]),
    decodeError(exception),
  );
});

Deno.test("A joined worker's type, traceback, warning and reply lose their pickles", () => {
  const finished = vetted({ op: "task-finished", ...TASK, nbytes: 1, typename: "number", type: CALL });
  assertEquals(finished["type"], encodePickle("number"));
  assertEquals(vetted({ op: "task-erred", ...TASK, exception: CALL, traceback: CALL })["traceback"], null);
  assertEquals(typeof vetted({ op: "log-event", topic: "warn", msg: { message: CALL } })["msg"], "string");
  for (const reply of [CALL, { status: "error", exception: CALL }]) {
    const { exception } = vettedReply(reply) as { exception: { frames: [Uint8Array] } };
    assertEquals(namesIn(exception.frames[0]), ["builtins.RuntimeError", "object.__setstate__"]);
  }
});
