import { assertEquals, assertNotEquals } from "@std/assert";
import { systemIds } from "../../internal/ids.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Future } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";
import { ScatteredKeys } from "./scattered_keys.ts";

Deno.test("ScatteredKeys gives a released value a new key, however many others came after it", async () => {
  const future = { release: () => {} } as Future<unknown>;
  const finished = { status: "finished" } as KeyState;
  const keys = new ScatteredKeys({
    platform: { ids: systemIds },
    tasks: {
      get: (key) => key === "held" ? finished : undefined,
      desire: () => finished,
      future: <T>() => future as Future<T>,
    },
  });
  const keyFor = async (hashed: string) => {
    let chosen = "";
    await keys.store(hashed as Key, "value", (key) => {
      chosen = key;
      return Promise.resolve(future);
    });
    return chosen;
  };
  assertEquals([await keyFor("held"), await keyFor("released")], ["held", "released"]);
  for (let i = 0; i < 10_000; i++) await keyFor(`other-${i}`);
  assertNotEquals(await keyFor("released"), "released");
  assertEquals(await keyFor("held"), "held");
});
