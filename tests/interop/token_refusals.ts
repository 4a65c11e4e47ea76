/** A join token, and what it obtains, is useless at Python's peers. Run by `deno task test interop`. */

import { assertEquals, assertRejects } from "@std/assert";
import { CommAuthError, Config, Scheduler } from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { newJoinId } from "../../security/join_ids.ts";
import { Folder } from "../support/files/files.ts";
import { dialAs, join, securityOfToken } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { roleCommand, runToEnd } from "../support/processes.ts";
import { startDaskWorker } from "../support/python/python.ts";

Deno.test("Python's worker refuses a token, a joined worker and its tasks, and does not fail a revocation", async () => {
  using folder = new Folder();
  const pki = await JoinPki.make();
  const { security } = pki;
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security,
    config: new Config(),
    journal: `${folder.path}/journal`,
  });
  const files = {
    "ca-file": security.tlsCaFile,
    "cert": security.tlsWorkerCert,
    "key": security.tlsWorkerKey,
  };
  const flags = Object.entries(files).map(([name, text = ""]) => `--tls-${name}=${folder.file(name, text)}`);
  await using python = await startDaskWorker(scheduler.address, flags);
  const [address = ""] = Object.keys(scheduler.identity().workers);
  const token = await pki.token(scheduler.address, { allowSubmit: true });

  await assertRejects(() => dialAs(address, securityOfToken(token), "client"), CommAuthError);
  const administrator = [
    `--tls-ca-file=${folder.file("ca.pem", security.tlsCaFile ?? "")}`,
    `--tls-cert=${folder.file("client.pem", `${security.tlsClientCert}${security.tlsClientKey}`)}`,
  ];
  const revoke = ["revoke", "--token", newJoinId("token"), scheduler.address, "--timeout=2m"];
  const { code, stderr } = await runToEnd({ command: roleCommand("dask.ts", [...revoke, ...administrator]) });
  assertEquals(code, 0, stderr);
  const member = await join(scheduler.address, token);
  for (const role of ["worker", "client"] as const) {
    await assertRejects(() => dialAs(address, member.security, role), CommAuthError);
  }
  await using comm = await dialAs(address, security, "worker");
  assertEquals(new TextDecoder().decode(await call(comm, WORKER_OPERATIONS.ping, {})), "pong");
  assertEquals(Object.keys(scheduler.identity().workers), [address], python.stderr);
});
