import { assertEquals, assertRejects } from "@std/assert";
import type { Logger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { CommAuthError, CommClosed } from "./errors.ts";
import { HandshakeError } from "./handshake.ts";
import { startWithRetries } from "./startup_retry.ts";

const LOGGER: Logger = { debug() {}, info() {}, warning() {}, error() {} };
const ADDRESS = "tls://10.0.0.5:8786" as Address;

/** A clock on which only pauses take time. */
function clockOfPauses(): Clock & { readonly pauses: number[] } {
  const pauses: number[] = [];
  const now = () => pauses.reduce((sum, ms) => sum + ms, 0);
  const sleep = (ms: number) => {
    pauses.push(ms);
    return Promise.resolve();
  };
  return { pauses, now, sleep } as unknown as Clock & { readonly pauses: number[] };
}

Deno.test("startWithRetries retries with back-off while schedulers die, until its timeout", async () => {
  const clock = clockOfPauses();
  const left: number[] = [];
  const start = (leftMs: number) => {
    left.push(leftMs);
    return Promise.reject(new CommClosed(ADDRESS, "closed by the peer"));
  };
  await assertRejects(() => startWithRetries(start, { clock, logger: LOGGER, timeout: 1500 }), CommClosed);
  assertEquals([left, clock.pauses], [[1500, 1300, 900, 100], [200, 400, 800]]);
});

Deno.test("startWithRetries does not retry permanent failures", async () => {
  const failures = [
    new CommAuthError(ADDRESS, "refused"),
    new CommClosed(ADDRESS, "no Dask peer", { cause: new HandshakeError("it speaks HTTP") }),
    new TypeError("a mistake"),
  ];
  for (const failure of failures) {
    const clock = clockOfPauses();
    const start = () => Promise.reject(failure);
    await assertRejects(
      () => startWithRetries(start, { clock, logger: LOGGER }),
      failure.constructor as never,
    );
    assertEquals(clock.pauses, []);
  }
});
