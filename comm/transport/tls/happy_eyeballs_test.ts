import { assertEquals, assertRejects } from "@std/assert";
import { orAborted } from "../../../internal/async/deadline.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { dialAny } from "./happy_eyeballs.ts";

/** A fake dial, in which each address's name determines its behaviour. */
function dialling(...addresses: ("silent" | "busy" | "closed" | "forbidden" | "open")[]) {
  const clock = new ManualClock();
  const caller = new AbortController();
  const signals: AbortSignal[] = [];
  const connection = dialAny(
    addresses,
    async (address, signal, onConnect) => {
      signals.push(signal);
      if (address === "closed") throw new Error("refused");
      if (address === "forbidden") throw new Deno.errors.NotCapable("add --allow-net");
      if (address !== "silent") onConnect();
      if (address !== "open") await orAborted(new Promise(() => {}), signal);
      return { address, abort() {} };
    },
    caller.signal,
    clock,
  );
  return { clock, caller, signals, connection };
}

Deno.test("dialAny goes on to the next address if one is closed or silent", async () => {
  assertEquals((await dialling("closed", "open").connection).address, "open");
  const { clock, signals, connection } = dialling("silent", "open");
  clock.expire();
  assertEquals((await connection).address, "open");
  assertEquals(signals[0]?.aborted, true);
});

Deno.test("dialAny does not wait long for a silent address when the others are closed", async () => {
  const { clock, connection } = dialling("silent", "closed");
  clock.expire();
  await Promise.resolve();
  clock.expire();
  await assertRejects(() => connection, Error, "refused");
});

Deno.test("dialAny opens no second connection to a peer that is only busy", async () => {
  const { clock, caller, signals, connection } = dialling("busy", "open");
  clock.expire();
  caller.abort(new Error("enough"));
  await assertRejects(() => connection, Error, "enough");
  assertEquals(signals.length, 1);
});

Deno.test("dialAny reports no permission error while a permitted address is still pending", async () => {
  const { clock, caller, connection } = dialling("silent", "forbidden");
  clock.expire();
  await Promise.resolve();
  clock.expire();
  caller.abort(new Error("enough"));
  await assertRejects(() => connection, Error, "enough");
});
