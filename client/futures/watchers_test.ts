import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { KeyRecord, KeyRef } from "../state/key_state.ts";
import { Watchers } from "./watchers.ts";

/** Three pending tasks, and a watcher of all. */
function watched(): {
  watchers: Watchers;
  calls: () => number;
  end: (i: number) => void;
  remove: () => void;
} {
  const keyRefs = [0, 1, 2].map((i) => new KeyRef(new KeyRecord(`x-${i}` as Key, 1), i, 1, undefined));
  const watchers = new Watchers();
  let calls = 0;
  const remove = watchers.addForAll(keyRefs, () => calls++);
  const end = (i: number) => {
    const want = keyRefs[i] as KeyRef;
    want.ends++;
    watchers.notify([want]);
  };
  return { watchers, calls: () => calls, end, remove };
}

Deno.test("A watcher of several tasks is called once, at the last end, in whatever order they end", () => {
  for (const order of [[0, 1, 2], [2, 1, 0], [1, 0, 2], [0, 2, 1]]) {
    const { watchers, calls, end } = watched();
    const seen = order.map((i) => {
      end(i);
      return [calls(), watchers.isEmpty];
    });
    assertEquals(seen, [[0, false], [0, false], [1, true]]);
  }
});

Deno.test("A watcher of several tasks can be removed when some have ended", () => {
  const { watchers, calls, end, remove } = watched();
  end(0);
  remove();
  assertEquals(watchers.isEmpty, true);
  end(1);
  end(2);
  assertEquals(calls(), 0);
});

Deno.test("Watchers of one task are called in their order, without those that were removed", () => {
  const want = new KeyRef(new KeyRecord("x" as Key, 1), 0, 1, undefined);
  for (const [count, expected] of [[1, []], [2, [1]], [3, [1, 2]]] as const) {
    const watchers = new Watchers();
    const called: number[] = [];
    const all = Array.from({ length: count }, (_, i) => () => void called.push(i));
    for (const watcher of all) watchers.add(want, watcher);
    watchers.remove(want, () => {});
    watchers.remove(want, all[0] as () => void);
    assertEquals(watchers.isEmpty, count === 1);
    watchers.notify([want]);
    assertEquals<unknown>(called, expected);
  }
});
