import { assertEquals, assertRejects } from "@std/assert";
import { CommAuthError, CommClosed } from "../core/errors.ts";
import { loadCommOptions } from "../core/options_from_config.ts";
import { Config } from "../../runtime/config/config.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { systemPlatform } from "../core/injected_dependencies.ts";
import { ConnectionPool } from "./pool.ts";
import { withRequestRetries } from "./retries.ts";

const address = "tcp://10.0.0.1:1" as Address;

/** Fails the given number of times, and returns the delays between the attempts. */
async function pauses(failures: number, count: number, error: Error): Promise<number[]> {
  const slept: number[] = [];
  const clock = { ...systemClock, sleep: (ms: number) => Promise.resolve(void slept.push(ms)) };
  const ids = { ...systemPlatform.ids, random: () => 0.5 };
  let tries = 0;
  const ask = () => tries++ < failures ? Promise.reject(error) : Promise.resolve(tries);
  const retries = { count, delayMin: 1000, delayMax: 5000 };
  assertEquals(await withRequestRetries(ask, retries, { clock, ids }, undefined), failures + 1);
  return slept;
}

Deno.test("withRequestRetries pauses as Dask does between tries, and not before the second one", async () => {
  const broken = new CommClosed(address, "broken");
  assertEquals(await pauses(5, 5, broken), [1050, 3150, 5250, 5250]);
  assertEquals(await pauses(1, 5, broken), []);
  await assertRejects(() => pauses(1, 0, broken), CommClosed, "broken");
  await assertRejects(() => pauses(1, 5, new CommAuthError(address, "refused")), CommAuthError);
  await assertRejects(() => pauses(1, 5, new RangeError("no")), RangeError);
});

Deno.test("ConnectionPool asks again for data as often as the configuration says", async () => {
  const [data, act] = [{ ...untyped("data"), isRetried: true }, untyped("act")];
  const config = new Config().with({
    "distributed.comm.retry": { count: 2, delay: { min: "1ms", max: "2ms" } },
  });
  let dials = 0;
  const platform = {
    ...systemPlatform,
    network: {
      ...systemPlatform.network,
      connect: () => {
        dials++;
        return Promise.reject(new CommClosed(address, "no way"));
      },
    },
  };
  for (
    const [given, operation, tries] of [[config, data, 3], [config, act, 1], [new Config(), data, 1]] as const
  ) {
    dials = 0;
    await using pool = new ConnectionPool({ ...await loadCommOptions({}, "client", given), platform });
    await assertRejects(() => pool.call(address, operation, {}), CommClosed, "no way");
    assertEquals(dials, tries);
  }
});
