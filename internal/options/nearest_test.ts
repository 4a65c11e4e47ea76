import { assertEquals } from "@std/assert";
import { nearest } from "./nearest.ts";

Deno.test("The nearest name is one that begins so, else one with few other letters", () => {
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
