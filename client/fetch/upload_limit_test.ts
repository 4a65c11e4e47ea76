import { assertEquals } from "@std/assert";
import { CommAuthError, CommTimeoutError } from "../../comm/core/errors.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { UploadLimit, UPLOADS_MAX } from "./upload_limit.ts";

const worker = "tcp://127.0.0.1:1" as Address;

Deno.test("Queued uploads fail with one that times out, unless its caller aborted", async () => {
  for (const signal of [undefined, AbortSignal.abort()]) {
    const uploads = new UploadLimit();
    const late = () => uploads.inTurn(worker, () => Promise.reject(new TimeoutError("late")), signal);
    const first = Promise.allSettled(Array.from({ length: UPLOADS_MAX }, late));
    const last = uploads.inTurn(worker, () => Promise.resolve("taken"), undefined).catch(String);
    await first;
    assertEquals(await last, signal === undefined ? "TimeoutError: late" : "taken");
  }
});

Deno.test("Queued uploads continue after a failure, if the worker accepted a value meanwhile", async () => {
  const uploads = new UploadLimit();
  const ends = Array.from({ length: UPLOADS_MAX + 2 }, () => Promise.withResolvers<string>());
  const all = ends.map(({ promise }) => uploads.inTurn(worker, () => promise, undefined).catch(String));
  ends[0]?.resolve("taken");
  await all[0];
  ends[1]?.reject(new CommTimeoutError(worker, "one dial was lost"));
  await all[1];
  for (const { resolve } of ends) resolve("taken");
  assertEquals((await Promise.all(all)).at(-1), "taken");
});

Deno.test("Queued uploads fail with one that the worker refuses", async () => {
  const uploads = new UploadLimit();
  let dials = 0;
  const refused = () => (dials++, Promise.reject(new CommAuthError(worker, "refused")));
  await Promise.allSettled(Array.from({ length: 100 }, () => uploads.inTurn(worker, refused, undefined)));
  assertEquals(dials, UPLOADS_MAX);
});

Deno.test("UploadLimit allows fewer concurrent uploads for larger values", async () => {
  for (const [sizes, wanted] of [[[0], 16], [[8], 16], [[32], 4], [[1000], 2], [[8, 56], 4]] as const) {
    const uploads = new UploadLimit();
    let [open, most] = [0, 0];
    const upload = async () => {
      most = Math.max(most, ++open);
      await Promise.resolve();
      open--;
    };
    const send = (mib: number) =>
      uploads.inTurn("tls://10.0.0.1:1" as Address, upload, undefined, mib * 2 ** 20);
    await Promise.all(Array.from({ length: 20 }, () => sizes.map(send)).flat());
    assertEquals(most, wanted, `${sizes} MiB`);
  }
});
