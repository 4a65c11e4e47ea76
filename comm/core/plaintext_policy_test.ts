import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { DistributedError } from "../../internal/errors.ts";
import { AddressError } from "./errors.ts";
import {
  defaultScheme,
  dialEndpoint,
  type ListenAddressOptions,
  listenEndpoint,
  plainTextNotice,
} from "./plaintext_policy.ts";

const config = new Config();
const unnamed = defaultScheme(false, config);
const tls = defaultScheme(true, config);

function assertPlainTextRefused(act: () => unknown, ...parts: string[]): void {
  const error = assertThrows(act, DistributedError);
  assertEquals(error.code, "PLAIN_TEXT", error.message);
  for (const part of parts) assertEquals(error.message.includes(part), true, `${part}: ${error.message}`);
}

Deno.test("defaultScheme is TLS with certificates; otherwise the setting, which counts as explicit", () => {
  const withScheme = (name: unknown) => config.with({ "distributed.comm.default-scheme": name }, "test.yaml");
  assertEquals(tls, { name: "tls", isNamed: true });
  assertEquals(unnamed, { name: "tcp", isNamed: false });
  assertEquals(defaultScheme(false, withScheme("tcp")), { name: "tcp", isNamed: true });
  assertEquals(defaultScheme(false, withScheme(null)), { name: "tcp", isNamed: false });
  assertEquals(defaultScheme(true, withScheme("tcp")), { name: "tls", isNamed: true });
  assertThrows(() => defaultScheme(false, withScheme("ws")), ConfigError, "test.yaml");
});

/** How `dask scheduler --host` interprets each value (`distributed` 2026.11), with certificates. */
const HOSTS: readonly (readonly [host: string, address: string])[] = [
  ["", "tls://:8786"],
  ["0.0.0.0", "tls://0.0.0.0:8786"],
  ["[::]", "tls://[::]:8786"],
  ["[::1]", "tls://[::1]:8786"],
  ["[::1]:0", "tls://[::1]:0"],
  ["127.0.0.1", "tls://127.0.0.1:8786"],
  ["127.0.0.1:9000", "tls://127.0.0.1:9000"],
  ["localhost", "tls://localhost:8786"],
  ["scheduler.example:0", "tls://scheduler.example:0"],
  [":9000", "tls://:9000"],
  ["*", "tls://*:8786"],
  ["tls://", "tls://:8786"],
  ["tls://[::1]", "tls://[::1]:8786"],
  ["tls://[::1]:0", "tls://[::1]:0"],
  ["tls://0.0.0.0", "tls://0.0.0.0:8786"],
  // Forms that Dask does not accept, but that are unambiguous:
  ["::", "tls://[::]:8786"],
  ["::1", "tls://[::1]:8786"],
  ["tls://::1", "tls://[::1]:8786"],
  ["fe80::1%eth0", "tls://[fe80::1%eth0]:8786"],
];

for (const [host, address] of HOSTS) {
  Deno.test(`listenEndpoint takes the host "${host}" as Dask does`, () => {
    const place = listenEndpoint({ host, defaultPort: 8786 }, tls, config);
    assertEquals<unknown>(place, { address, isPlainByDefault: false });
  });
}

Deno.test("listenEndpoint: explicitly requested plain text listens on all interfaces, as in Dask", () => {
  const requests: readonly ListenAddressOptions[] = [
    { protocol: "tcp" },
    { protocol: "tcp", host: "0.0.0.0" },
    { host: "tcp://" },
    { host: "tcp://10.0.0.5" },
  ];
  const addresses = requests.map((requested) => listenEndpoint({ ...requested, port: 1 }, unnamed, config));
  assertEquals<unknown>(
    addresses,
    ["tcp://:1", "tcp://0.0.0.0:1", "tcp://:1", "tcp://10.0.0.5:1"].map((address) => ({
      address,
      isPlainByDefault: false,
    })),
  );
  const named = defaultScheme(false, config.with({ "distributed.comm.default-scheme": "tcp" }));
  assertEquals<unknown>(listenEndpoint({ port: 1 }, named, config).address, "tcp://:1");
});

Deno.test("listenEndpoint: plain text by default listens on loopback only", () => {
  for (const host of [undefined, "", ":1", "127.0.0.1", "127.0.0.1:1", "localhost", "::1", "[::1]"]) {
    const { address, isPlainByDefault } = listenEndpoint({ host, defaultPort: 1 }, unnamed, config);
    assertEquals(isPlainByDefault, true);
    assertEquals(/^tcp:\/\/(127\.0\.0\.1|localhost|\[::1\]):1$/.test(address), true, address);
  }
  for (
    const host of ["0.0.0.0", "::", "*", "10.0.0.5:1", "myhost", "127.0.0.1.example", "0", "[::ffff:1.2.3.4]"]
  ) {
    assertPlainTextRefused(
      () => listenEndpoint({ host, defaultPort: 1 }, unnamed, config),
      `"${host}"`,
      "--tls-ca-file",
      "--protocol tcp",
    );
  }
});

Deno.test("listenEndpoint never downgrades a tls:// host to plain text, and rejects contradictions", () => {
  assertThrows(
    () => listenEndpoint({ host: "tls://h", protocol: "tcp" }, tls, config),
    AddressError,
    '"tls://h"',
  );
  assertEquals<unknown>(
    listenEndpoint({ host: "tcp://h:1", protocol: "tls" }, tls, config).address,
    "tls://h:1",
  );
  assertThrows(() => listenEndpoint({ host: "h:1", port: 2 }, tls, config), AddressError, "given twice");
  assertThrows(() => listenEndpoint({ host: "ws://h" }, tls, config), AddressError, "not supported");
  assertThrows(() => listenEndpoint({ host: "[::1" }, tls, config), AddressError, "brackets");
});

Deno.test("dialEndpoint uses plain text to other machines only if explicitly requested", () => {
  const dial = (address: string, scheme = unnamed) => dialEndpoint(address, scheme, config);
  assertEquals<unknown>(dial("tcp://h:1"), { address: "tcp://h:1", isPlainByDefault: false });
  assertEquals<unknown>(dial("h:1", tls), { address: "tls://h:1", isPlainByDefault: false });
  assertEquals<unknown>(dial("127.0.0.1:1"), { address: "tcp://127.0.0.1:1", isPlainByDefault: true });
  assertPlainTextRefused(() => dial("h:1"), '"h:1"', "tls://h:1", "tcp://h:1");
});

Deno.test("plainTextNotice explains how to allow other machines, TLS first, and lists unread configuration", () => {
  const text = plainTextNotice("tcp://127.0.0.1:1", config);
  assertEquals(text.indexOf("--tls-ca-file") < text.indexOf("--protocol tcp"), true, text);
  assertEquals(text.includes("were not read"), false);
  const unread = new Config([], [{ what: "DASK_… variables", flag: "--allow-env=DASK_*" }]);
  assertEquals(
    plainTextNotice("tcp://127.0.0.1:1", unread).includes("DASK_… variables (--allow-env=DASK_*)"),
    true,
  );
  assertPlainTextRefused(() => listenEndpoint({ host: "h" }, unnamed, unread), "--allow-env=DASK_*");
});
