import { assertEquals } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { limitedByHost } from "./gather_limit.ts";

Deno.test("A gather waits until its host has read earlier results, unless it is small", async () => {
  const fetched: string[] = [];
  const sizeOf = (key: string) => key === "small" ? 100 : 6e6;
  const gather = limitedByHost(
    ({ keys }) => {
      fetched.push(...keys);
      return { status: "OK", data: {} };
    },
    { sizeOf },
    8e6,
  );
  const read = Promise.withResolvers<void>();
  const ask = (key: string, host: string, written = Promise.resolve()) => {
    const comm = { peerAddress: `tls://${host}:1`, write: () => written } as unknown as Comm;
    return gather({ op: "gather", keys: [key as Key] }, comm, new AbortController().signal);
  };
  const slow = [ask("unread", "10.0.0.1", read.promise), ask("later", "10.0.0.1")];
  await ask("elsewhere", "10.0.0.2");
  await ask("small", "10.0.0.1");
  assertEquals(fetched, ["unread", "elsewhere", "small"]);
  read.resolve();
  await Promise.all(slow);
  assertEquals(fetched.at(-1), "later");
});
