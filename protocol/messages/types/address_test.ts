import { assertEquals } from "@std/assert";
import { hostOf, isAddressOf, looksLikeAddress, withoutScheme } from "./address.ts";

Deno.test("hostOf returns the host of addresses of all kinds", () => {
  const hosts = {
    "tls://10.0.0.7:8786": "10.0.0.7",
    "10.0.0.7:8786": "10.0.0.7",
    "10.0.0.7": "10.0.0.7",
    "tcp://[::1]:8786": "::1",
    "[fe80::1%eth0]": "fe80::1%eth0",
    "tcp://[::1": "[::1",
    "inproc://10.0.0.1/7/1": "10.0.0.1/7/1",
  };
  for (const [address, host] of Object.entries(hosts)) assertEquals(hostOf(address), host, address);
  assertEquals(withoutScheme("tls://h:1"), "h:1");
  assertEquals(withoutScheme("h:1"), "h:1");
});

Deno.test("looksLikeAddress distinguishes names from possible worker addresses", () => {
  const addresses = [
    "tls://anything",
    "10.0.0.7",
    " 10.0.0.7:9000 ",
    "127.0.0.1",
    "1.2.3.4",
    "127.1:9000",
    "10.0.1:9000",
    "0x7f.1:9000",
    "0x7F000001:9000",
    "[::1]:9000",
    "[::1]",
    "::1",
    "fe80::1%eth0",
    "1:2:3:4:5:6:7:8",
    "2001:db8:0:0:0:0:0:1",
    "LocalHost:9000",
    "node7.example:9000",
  ];
  for (const name of addresses) assertEquals(looksLikeAddress(name), true, name);
  const names = [
    "gpu:0",
    "worker-1",
    "10.0.0",
    "1.5",
    "7:0",
    "20261231:1",
    "v1.2:3",
    "a10.0.0.7",
    "10.0.0.7.8",
    "a.b.c.d",
    "localhost",
    "a:b:c:d",
    "1:2:3",
    "[::1]:x",
    "1234.1.1.1",
  ];
  for (const name of names) assertEquals(looksLikeAddress(name), false, name);
  for (
    const part of [
      "10.0.0.7",
      "10.0.0.7:9000",
      "[::1]:9000",
      "[::1]",
      "::1",
      "1:2:3:4:5:6:7:8",
      "localhost:1",
    ]
  ) {
    for (const name of [`x-${part}`, `${part}-x`]) assertEquals(looksLikeAddress(name), false, name);
  }
});

Deno.test("isAddressOf matches an address, the address without its scheme, and its host", () => {
  const address = "tls://[FE80::1]:9000";
  for (const name of [address, "tcp://[fe80::1]:9000", "[fe80::1]:9000", "fe80::1"]) {
    assertEquals(isAddressOf(name, address), true, name);
  }
  for (const name of ["fe80::2", "9000", "[fe80::1]:9001"]) {
    assertEquals(isAddressOf(name, address), false, name);
  }
});
