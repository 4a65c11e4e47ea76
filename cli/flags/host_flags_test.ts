import { assertEquals, assertThrows } from "@std/assert";
import { type Flags, parseFlags, UsageError } from "./flags.ts";
import { hostFromFlags } from "./host_flags.ts";

const FLAGS: Flags = {
  host: { type: "string", help: "" },
  port: { type: "string", help: "" },
};

Deno.test("hostFromFlags takes IPv6 addresses with and without brackets, with and without a port", () => {
  const host = (...args: string[]) => hostFromFlags(parseFlags(args, FLAGS));
  assertEquals(host(), undefined);
  for (const port of [[], ["--port", "0"], ["--port", "8786"]]) {
    assertEquals(host("--host", "::1", ...port), "[::1]");
    assertEquals(host("--host", "[::1]", ...port), "[::1]");
    assertEquals(host("--host", "tls://::1", ...port), "tls://[::1]");
    assertEquals(host("--host", "::ffff:10.0.0.1", ...port), "10.0.0.1");
    assertEquals(host("--host", "10.0.0.1", ...port), "10.0.0.1");
  }
  assertThrows(() => host("--host", "10.0.0.1:1", "--port", "2"), UsageError, "given twice");
});
