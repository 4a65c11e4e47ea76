/** What a worker with certificate files takes from its scheduler. */

import { assertEquals } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { JoinPki } from "../../tests/support/pki/join_pki.ts";
import { WorkerCredentials } from "./worker_credentials.ts";

Deno.test("WorkerCredentials from files apply the scheduler's policy, also for tasks, and keep their own CAs", async () => {
  const [pki, other] = [await JoinPki.make(), await JoinPki.make()];
  await using credentials = await WorkerCredentials.load({ security: pki.security, config: new Config() });
  // The tasks' certificate is loaded between the first list and the second.
  for (const { id } of [await pki.joined(), await pki.joined()]) {
    credentials.receive({
      revoked: [id],
      ca: other.authority.cert,
      roots: [pki.issuers.worker.cert],
      rules: pki.rules.rules,
    });
    for (const { context } of [credentials.commOptions, await credentials.ofTasks.options()]) {
      const { revoked, ca, roots } = context?.sharedPolicy() ?? {};
      assertEquals(
        [revoked, ca, roots, context?.trust.hasRules],
        [[id], pki.authority.cert, [
          pki.issuers.worker.cert,
        ], true],
      );
    }
  }
});
