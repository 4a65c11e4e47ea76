import { assertMatch } from "@std/assert";
import { type Platform, systemPlatform } from "../../comm/core/platform.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { RegisterWorker } from "../../protocol/messages/requests/membership.ts";
import { contactFailure } from "./contact.ts";

/** Time passes five times as fast. */
function hasty({ clock, ...platform }: Platform): Platform {
  return {
    ...platform,
    clock: {
      ...clock,
      now: () => 5 * clock.now(),
      sleep: (milliseconds, signal) => clock.sleep(milliseconds / 5, signal),
      timer: (milliseconds, callback) => clock.timer(milliseconds / 5, callback),
    },
  };
}

Deno.test("contactFailure tells what is in the way, whatever the time-out of links is", async () => {
  const worker = { name: "w", server_id: "w" } as RegisterWorker;
  const { signal } = new AbortController();
  const address = "tcp://127.0.0.1:9" as Address;
  const link = new Promise(() => {});
  const options = { timeout: "30s" } as const;
  const reason = await contactFailure(
    address,
    worker,
    undefined,
    options,
    hasty(systemPlatform),
    link,
    signal,
  );
  assertMatch(reason ?? "", /can't reach it at "tcp:\/\/127\.0\.0\.1:9".*refused/i);
});
