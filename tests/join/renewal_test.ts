/** The renewal of joined workers' certificates. */

import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { DistributedError, workerClient } from "../../mod.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { NannyShell } from "../../worker/nanny/nanny_shell.ts";
import { Membership } from "../../worker/join/membership.ts";
import { ReconnectingWorker } from "../../worker/reconnecting_worker.ts";
import { TokenCluster, workerIdIn } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";

const DAY_MS = 86_400_000;

/** A platform whose wall clock can be set ahead, as after a suspension, and whose sleeps are short. */
function suspendable() {
  const state = { aheadMs: 0, sleeps: [] as number[] };
  const clock = {
    ...systemClock,
    time: () => systemClock.time() + state.aheadMs / 1000,
    sleep(milliseconds: number, signal?: AbortSignal) {
      state.sleeps.push(milliseconds);
      return systemClock.sleep(Math.min(milliseconds, 20), signal);
    },
  };
  return { state, platform: { ...systemPlatform, clock } };
}

/** Returns the fingerprint of the certificate that the listener at `address` presents. */
async function certificateAt(address: Address, { pki }: TokenCluster): Promise<string | undefined> {
  const options = await loadCommOptions(pki.security, "client");
  options.context?.receive({ revoked: [], roots: [pki.issuers.worker.cert] });
  await using comm = await systemPlatform.network.connect(address, options);
  return comm.tls?.peer.fingerprint256;
}

Deno.test("Membership renews at two thirds of the lifetime, retries during an outage, and stores the result", async () => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start();
  const { state, platform } = suspendable();
  const identityDirectory = `${cluster.folder.path}/identity`;
  await using membership = await Membership.start(undefined, {
    join: await cluster.token(),
    identityDirectory,
  }, platform);
  const { credentials } = membership;
  const first = credentials.identity;
  const sleeps = (count: number, from = state.sleeps.length) =>
    pollUntil(() => state.sleeps.length >= from + count);

  state.aheadMs = 4.6 * DAY_MS;
  await sleeps(3);
  assertEquals(credentials.identity, first);

  await cluster.scheduler.close();
  state.aheadMs = 4.7 * DAY_MS;
  await sleeps(3);
  assertEquals(log.lines.filter((line) => line.includes("Cannot renew")).length, 1);
  credentials.onRenewed = () => state.aheadMs = 0;
  await cluster.startSchedulerAgain();
  await log.line(/Renewed the certificate of/);
  await membership[Symbol.asyncDispose]();
  assertNotEquals(credentials.identity.key, first.key);
  assertEquals(workerIdIn(await log.line(/Renewed the certificate of/)), credentials.id);
  assertEquals(
    JSON.parse(await Deno.readTextFile(`${identityDirectory}/worker-0.json`)),
    credentials.identity,
  );
});

Deno.test("Membership pauses between renewals if its clock makes each new certificate due at once", async () => {
  await using cluster = await TokenCluster.start();
  const { state, platform } = suspendable();
  state.aheadMs = 5 * DAY_MS;
  const join = await cluster.token({ ttlMs: 6 * DAY_MS });
  await using _membership = await Membership.start(undefined, { join }, platform);
  await pollUntil(() => state.sleeps.length >= 2);
  assertEquals(state.sleeps.slice(0, 2), [60_000, 60_000]);
});

Deno.test("Worker ends with an explanation if its certificate expires while its machine is suspended", async () => {
  await using cluster = await TokenCluster.start();
  const { state, platform } = suspendable();
  const worker = await ReconnectingWorker.start(
    undefined,
    { join: await cluster.token(), nthreads: 1 },
    { platform },
  );
  state.aheadMs = 8 * DAY_MS;
  const error = await assertRejects(() => worker.finished, DistributedError, "valid token");
  assertEquals(error.code, "CERTIFICATE_EXPIRED");
});

Deno.test("Nanny passes renewed certificates to its worker, and to the worker's replacement", async () => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start();
  const { client } = cluster;
  const { state, platform } = suspendable();
  const options = { join: await cluster.token({ allowSubmit: true }), nthreads: 1, name: "n" };
  await using nanny = await NannyShell.start(undefined, options, undefined, platform);
  const presented = () => certificateAt(nanny.workerAddress as Address, cluster);
  const first = await presented();
  const running = client.submit(async () => {
    await using inner = await workerClient();
    await inner.event("renewed").wait();
    return await inner.submit(() => "done").result();
  });

  state.aheadMs = 5 * DAY_MS;
  await log.line(/Renewed the certificate of/);
  state.aheadMs = 0; // before the next look at the clock, so that there is one renewal
  const renewed = await certificateAt(nanny.address, cluster);
  assertNotEquals(renewed, first);
  while (await presented() !== renewed); // the message to the worker's process is on its way
  await client.event("renewed").set();
  assertEquals(await running.result(), "done");
  await nanny.restart("test");
  assertEquals(await presented(), renewed);
});
