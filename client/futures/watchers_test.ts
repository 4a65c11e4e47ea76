import { assertEquals } from "@std/assert";
import type { Key } from "../../messages/common.ts";
import { KeyRecord, Want } from "../state/key_state.ts";
import { Watchers } from "./watchers.ts";

/** Three pending tasks, and a watcher of all. */
function watched(): {
  watchers: Watchers;
  calls: () => number;
  end: (i: number) => void;
  remove: () => void;
} {
  const wants = [0, 1, 2].map((i) => new Want(new KeyRecord(`x-${i}` as Key, 1), i, 1, undefined));
  const watchers = new Watchers();
  let calls = 0;
  const remove = watchers.addForAll(wants, () => calls++);
  const end = (i: number) => {
    const want = wants[i] as Want;
    want.ends++;
    watchers.tell([want]);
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
