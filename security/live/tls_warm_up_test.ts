import { assertEquals } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { hasAuthority } from "./tls_warm_up.ts";

Deno.test("hasAuthority finds a CA in the record or in the settings, and none where there is none", () => {
  const none = new Config();
  assertEquals(hasAuthority({ tlsCaFile: "ca.pem" }, none), true);
  assertEquals(hasAuthority({}, none.with({ "distributed.comm.tls.ca-file": "ca.pem" })), true);
  assertEquals([hasAuthority(undefined, none), hasAuthority({}, none)], [false, false]);
});
