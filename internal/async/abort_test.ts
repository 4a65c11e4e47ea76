import { assertEquals } from "@std/assert";
import { getEventListeners } from "node:events";
import { onAbort } from "./abort.ts";

Deno.test("onAbort calls the registered callbacks through one listener, and leaks no listener", () => {
  const controller = new AbortController();
  const { signal } = controller;
  const listeners = () => getEventListeners(signal, "abort").length;
  const called: string[] = [];
  const early = onAbort(signal, () => called.push("early"));
  early();
  assertEquals(listeners(), 0);
  const stops = ["a", "b", "c"].map((name) => onAbort(signal, () => called.push(name)));
  early();
  stops[1]?.();
  assertEquals(listeners(), 1);
  controller.abort();
  assertEquals(called, ["a", "c"]);
  for (const stop of stops) stop();
  assertEquals(listeners(), 0);
});
