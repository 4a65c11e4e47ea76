import { assertEquals, assertRejects } from "@std/assert";
import { CommClosed } from "../../comm/core/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { giveBack } from "./requests.ts";

Deno.test("giveBack retries a limited number of times if the connection breaks", async () => {
  let tries = 0;
  const failing = (times: number) => () =>
    ++tries <= times ? Promise.reject(new CommClosed("tcp://a:1" as Address, "it broke")) : Promise.resolve();
  await giveBack(failing(2));
  assertEquals(tries, 3);
  await assertRejects(() => giveBack(failing(Infinity)), CommClosed);
});

Deno.test("giveBack treats a lock that is unknown at the second attempt as freed by the first", async () => {
  const address = "tcp://a:1" as Address;
  const unknown = new RpcError(address, "multi_lock_release", { name: "KeyError", message: "'id'" });
  const errors = [new CommClosed(address, "it broke"), unknown];
  await giveBack(() => Promise.reject(errors.shift()));
  await assertRejects(() => giveBack(() => Promise.reject(unknown)), RpcError);
});
