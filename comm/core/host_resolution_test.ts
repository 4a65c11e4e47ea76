import { assertEquals } from "@std/assert";
import { isLoopback } from "./host_resolution.ts";

Deno.test("isLoopback knows all forms of loopback addresses, and no name but localhost", () => {
  const own = ["localhost", "::1", "127.0.0.1", "127.1", "127.255.0.9", "0x7f.1", "2130706433"];
  const within = ["::ffff:127.0.0.1", "0:0:0:0:0:0:0:1", "::FFFF:7f00:1"];
  for (const host of [...own, ...within]) assertEquals([host, isLoopback(host)], [host, true]);
  const others = ["", "0.0.0.0", "10.0.0.1", "127.example", "127.0.0.1.example", "example", "::", "::2"];
  const more = [
    "::ffff:10.0.0.1",
    "fe80::1%lo",
    "128.1",
    "0127.0.0.1",
    "localhost.example",
    "*",
    "x@127.0.0.1",
    "x@localhost",
    "127.0.0.1.",
    "face",
  ];
  for (const host of [...others, ...more]) assertEquals([host, isLoopback(host)], [host, false]);
});
