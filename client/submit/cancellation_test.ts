import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/common.ts";
import { KeyRecord, type KeyState, Want } from "../state/key_state.ts";
import { Cancellation, type CancellationHost, inheritedSignal, noteInputs } from "./cancellation.ts";

Deno.test("Tasks downstream of many signals are cancelled by the first, and not visited again", () => {
  const aborted: string[][] = [];
  const host: CancellationHost = {
    watch: () => {},
    abort(wants): void {
      aborted.push(Array.from(wants.keys(), ({ key }) => key));
      for (const want of wants.keys()) if (!want.ended) (want as Want).record.cancel(undefined);
    },
  };
  const task = (key: string, ...inputs: KeyState[]) => {
    const state = new Want(new KeyRecord(key as Key, 0), 0, 0, undefined);
    const signal = inheritedSignal(inputs);
    if (signal !== undefined) noteInputs(state, inputs, signal);
    return state;
  };
  const parts = ["a", "b", "c"].map((key) => ({ state: task(key), end: new AbortController() }));
  for (const { state, end } of parts) new Cancellation(host, end.signal).add(state);
  task("last", task("next", task("sum", ...parts.map(({ state }) => state))));
  for (const { end } of parts) end.abort();
  assertEquals(aborted, [["a", "sum", "next", "last"], ["b", "sum"], ["c", "sum"]]);
});
