import { assertEquals } from "@std/assert";
import { Refusals } from "./refusals.ts";

Deno.test("Refusals counts all refusals, and keeps the latest with bounded, printable reasons", () => {
  const refusals = new Refusals();
  for (let port = 1; port <= 300; port++) refusals.add("handshake", `10.0.0.1:${port}`, "x".repeat(5000));
  refusals.addOperation("tls://10.0.0.2:7", "terminate", "no\x1b[2J");
  const { handshake, operation, latest: [newest, next], latest } = refusals;
  assertEquals([handshake, operation, latest.length], [300, 1, 200]);
  assertEquals([newest?.address, newest?.reason.includes("\x1b")], ["10.0.0.2:7", false]);
  assertEquals([next?.address, next?.reason.length], ["10.0.0.1:300", 1000]);
});
