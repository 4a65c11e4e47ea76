/** Which tasks may call the actors that they get as arguments, and until when. */

import { assertEquals, assertRejects } from "@std/assert";
import type { Actor, Security } from "../../mod.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import type { TestPair } from "../support/pki/pki.ts";
import { RuledPki, RULES } from "../support/pki/authorization_rules.ts";

class Counter {
  #count = 0;
  add() {
    return ++this.#count;
  }
}

const UNITS = { scheduler: "schedulers", worker: "workers", client: "users" };

const ofTasks = ({ cert, key }: TestPair): Security => ({ tlsClientCert: cert, tlsClientKey: key });

for (const hasRules of [false, true]) {
  Deno.test(`Tasks can call an actor only while their client is authorized to (rules: ${hasRules})`, async (t) => {
    const pki = await RuledPki.make();
    const recordOf = (unit: string) => hasRules ? pki.security(unit) : pki.lenient(unit);
    await using cluster = await startCluster({ nWorkers: 0, securityOf: (role) => recordOf(UNITS[role]) });
    const { client } = cluster;
    const pair = await pki.pair("users");
    const tlsRevoked = [parseCertificate(pair.cert).serial];
    const security = { ...await recordOf("workers"), ...ofTasks(pair) };
    const home = await cluster.addWorker({ security });
    using counter = await client.actor(Counter);
    const workers = [home, await cluster.addWorker({ security })];
    let count = 0;
    const callOn = (worker: string) =>
      client.with({ workers: [worker] }).submit((actor: Actor<Counter>) => actor.add(), counter).result();

    /** Changes the record of both workers. Calls on each must then work, or fail with these words. */
    async function expectAfter(change: Security, refusal?: string): Promise<void> {
      for (const worker of workers) await worker.reloadSecurity({ ...security, ...change });
      for (const { address } of workers) {
        if (refusal === undefined) assertEquals(await callOn(address), ++count);
        else await assertRejects(() => callOn(address), Error, refusal);
      }
      assertEquals(await counter.add(), ++count);
    }

    await t.step("on the actor's own worker they need no connection", async () => {
      assertEquals(await callOn(home.address), ++count);
      using logs = new LogWatch();
      await home.reloadSecurity({ ...security, tlsRevoked });
      assertEquals(logs.lines.filter((line) => line.includes("Closed a connection")), []);
    });

    await t.step("a revoked certificate is refused, and its replacement is accepted", async () => {
      await expectAfter({});
      await expectAfter({ tlsRevoked }, "certificate");
      await expectAfter({ tlsRevoked, ...ofTasks(await pki.pair("users")) });
    });

    if (!hasRules) return; // the first rules would end all links of the worker
    await t.step("reloaded rules take effect", async () => {
      await expectAfter({});
      const rules = [{ ou: "users", role: "client", access: "observe" } as const, ...RULES.rules];
      await home.reloadSecurity({ ...security, authorization: { rules } });
      for (const { address } of workers) {
        await assertRejects(() => callOn(address), Error, 'refuses "actor_execute"');
      }
    });
  });
}

Deno.test("Tasks need no certificate to call an actor on their own worker, if the worker requires none", async () => {
  const security = { ...await (await RuledPki.make()).lenient("all"), requireEncryption: false };
  await using cluster = await startCluster({ nWorkers: 0, securityOf: () => Promise.resolve(security) });
  await cluster.addWorker({ protocol: "tcp", security: { ...security, tlsClientCert: "missing.pem" } });
  using counter = await cluster.client.actor(Counter);
  assertEquals(await cluster.client.submit((actor) => actor.add(), counter).result(), 1);
});
