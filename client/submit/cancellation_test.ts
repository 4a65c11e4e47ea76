import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { KeyRecord, KeyRef, type KeyState } from "../state/key_state.ts";
import { Cancellation, inheritedSignal, noteInputs } from "./cancellation.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

Deno.test("Tasks downstream of many signals are cancelled by the first, and not visited again", () => {
  const aborted: string[][] = [];
  const host: Pick<TaskRegistry, "watch" | "abort"> = {
    watch: () => {},
    abort(keyRefs): void {
      aborted.push(Array.from(keyRefs.keys(), ({ key }) => key));
      for (const want of keyRefs.keys()) if (!want.ended) (want as KeyRef).record.cancel(undefined, true);
    },
  };
  const task = (key: string, ...inputs: KeyState[]) => {
    const state = new KeyRef(new KeyRecord(key as Key, 0), 0, 0, undefined);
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
