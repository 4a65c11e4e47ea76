import { assertEquals } from "@std/assert";
import { nearest } from "./nearest_name.ts";

Deno.test("nearest prefers a prefix match, then a small edit distance", () => {
  const names = ["tls-cert", "tls-ca-file", "tls-key", "nthreads"];
  for (
    const [typed, meant] of [
      ["tls-ca", "tls-ca-file"],
      ["tls_ca_fil", "tls-ca-file"],
      ["tls-crt", "tls-cert"],
      ["threads", "nthreads"],
      ["t", undefined],
      ["certificate", undefined],
    ] as const
  ) assertEquals(nearest(typed, names), meant, typed);
});
