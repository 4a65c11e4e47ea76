import { assertEquals, assertRejects } from "@std/assert";
import { CommClosed } from "../../comm/errors.ts";
import type { Address } from "../../messages/common.ts";
import { giveBack } from "./host.ts";

Deno.test("giveBack asks again if a link broke under the request, but not for ever", async () => {
  let tries = 0;
  const failing = (times: number) => () =>
    ++tries <= times ? Promise.reject(new CommClosed("tcp://a:1" as Address, "it broke")) : Promise.resolve();
  await giveBack(failing(2));
  assertEquals(tries, 3);
  await assertRejects(() => giveBack(failing(Infinity)), CommClosed);
});
