import { assertMatch } from "@std/assert";
import { type Platform, systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { RegisterWorker } from "../../protocol/messages/requests/membership.ts";
import { contactFailure } from "./reachability_check.ts";

/** A clock that runs five times as fast as real time. */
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

Deno.test("contactFailure reports the underlying connect error, whatever the connect timeout is", async () => {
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
  assertMatch(
    reason ?? "",
    /connect to "tcp:\/\/127\.0\.0\.1:9".*refused/i,
  );
});
