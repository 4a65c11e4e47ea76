import { assertEquals } from "@std/assert";
import { PrefetchWindow } from "./prefetch_window.ts";

Deno.test("PrefetchWindow grows with each small result up to a limit, and stays narrow after a large one", () => {
  const ahead = new PrefetchWindow();
  const rooms = () => [0, 7, 32, 33].map((count) => ahead.room(count));
  assertEquals(rooms(), [8, 1, 0, 0]);
  ahead.note({ header: {}, nbytes: 4000 });
  assertEquals(rooms(), [9, 0, 0, 0]);
  for (let i = 0; i < 1000; i++) ahead.note({ header: {}, nbytes: 4000 });
  assertEquals(rooms(), [64, 57, 32, 0]);
  ahead.note({ header: {}, nbytes: 1e6 });
  ahead.note({ header: {}, nbytes: 4000 });
  assertEquals(rooms(), [8, 1, 0, 0]);
});

Deno.test("PrefetchWindow treats a compressed result as large", () => {
  const ahead = new PrefetchWindow();
  ahead.note({ header: { compression: [null] }, nbytes: 4000 });
  assertEquals(ahead.areSmall, true);
  ahead.note({ header: { compression: [null, "lz4"] }, nbytes: 4000 });
  assertEquals(ahead.areSmall, false);
});
