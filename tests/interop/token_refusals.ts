/** A join token is useless at Python's peers. Run by `deno task test interop`. */

import { assertEquals, assertRejects } from "@std/assert";
import { CommAuthError, Config, Scheduler } from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { Folder } from "../support/files/files.ts";
import { dialAs, join, revoke, securityOfToken } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { startDaskWorker } from "../support/python/python.ts";

Deno.test("Python's worker refuses a token, accepts a joined worker, and is sent no revocations", async () => {
  using folder = new Folder();
  const pki = await JoinPki.make();
  const { security } = pki;
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security,
    config: new Config(),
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
  await revoke(scheduler.address, security, "token", "token-0123456789ab");
  await using comm = await dialAs(address, (await join(scheduler.address, token)).security, "worker");
  assertEquals(new TextDecoder().decode(await call(comm, WORKER_OPERATIONS.ping, {})), "pong");
  assertEquals(Object.keys(scheduler.identity().workers), [address], python.stderr);
});
