import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { CommClosed } from "../../comm/core/errors.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import type { RequestId } from "../../protocol/messages/types/journal.ts";
import { RepeatedRequests } from "./repeated_requests.ts";

const BROKEN = new CommClosed("tls://127.0.0.1:1" as Address, "was closed by the peer");

function make(checkOpen = () => {}): RepeatedRequests {
  const scheduler = { clientId: "c" as ClientId, whenReconnected: () => Promise.resolve() };
  const lifecycle = { checkOpen, signal: new AbortController().signal };
  return new RepeatedRequests(scheduler, lifecycle, { sleep: () => Promise.resolve() });
}

/** Makes a request whose first attempts fail with `errors`. Returns the id of each attempt. */
async function attempts(
  requests: RepeatedRequests,
  op: string,
  errors: Error[] = [],
  signal?: AbortSignal,
): Promise<(RequestId | undefined)[]> {
  const ids: (RequestId | undefined)[] = [];
  await requests.request(op, ({ request_id }) => {
    const error = errors[ids.push(request_id) - 1];
    return error === undefined ? Promise.resolve() : Promise.reject(error);
  }, signal);
  return ids;
}

Deno.test("RepeatedRequests repeats a shared request under its id, and a harmless one without", async () => {
  const requests = make();
  assertEquals(await attempts(requests, "queue_put", [BROKEN, BROKEN]), Array(3).fill(["c", 0, 1]));
  assertEquals(await attempts(requests, "who_has", [BROKEN]), [undefined, undefined]);
});

Deno.test("RepeatedRequests gives concurrent requests their own slots, and reuses free slots", async () => {
  const requests = make();
  const [[one], [other]] = await Promise.all([
    attempts(requests, "queue_get"),
    attempts(requests, "queue_put"),
  ]);
  assertNotEquals(one?.[1], other?.[1]);
  await assertRejects(() => attempts(requests, "queue_put", [new RangeError()]), RangeError);
  const later = await Promise.all([attempts(requests, "queue_get"), attempts(requests, "queue_put")]);
  assertEquals(later.map(([id]) => id?.[1]).sort(), [0, 1]);
  assertEquals(later.map(([id]) => id?.[2]), [4, 5]);
});

Deno.test("RepeatedRequests does not repeat an unsafe or aborted request, or after a close", async () => {
  await assertRejects(() => attempts(make(), "broadcast", [BROKEN]), CommClosed);
  await assertRejects(() => attempts(make(), "queue_put", [BROKEN], AbortSignal.abort()), CommClosed);
  const closed = make(() => {
    throw new Error("The session has ended");
  });
  await assertRejects(() => attempts(closed, "queue_put", [BROKEN]), Error, "The session has ended");
});
