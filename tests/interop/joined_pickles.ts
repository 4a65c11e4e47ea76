/** Python's peers unpickle only plain data from joined workers. Run by `deno task test interop`. */

import { assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { PyGlobal, PyObject } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { bytesPayload } from "../../protocol/values/serialize.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { join } from "../support/peers/token_holder.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

const SCRIPT = fileURLToPath(new URL("joined_pickles.py", import.meta.url));
const ONLY_PLAIN = ["refused", "refused", `"(1.0, {'a': None})"`, "(1.0, {'a': None})"];

Deno.test("A joined worker can't make Python's peers call a function", async (t) => {
  using _log = new LogWatch();
  await using cluster = await TokenCluster.start({ rules: true });
  const { address, client, folder, pki: { security } } = cluster;
  await using certificates = await Certificates.make(security);
  await using decoy = await startDecoy(security);
  const token = await cluster.token();
  await cluster.worker({ name: "joined", join: token });
  await cluster.worker({ name: "hidden", join: token, ...decoy.options });
  await using _python = await startDaskWorker(address, certificates.flags("worker"));
  const [ca] = certificates.files("client");
  const pair = folder.file("client.pem", `${security.tlsClientCert}${security.tlsClientKey}`);
  async function seenByPython(worker: string): Promise<unknown> {
    const { code, stdout, stderr } = await runToEnd({
      command: [pythonProgram(), SCRIPT, address, ca, pair, worker],
    });
    assertEquals(code, 0, stderr);
    return JSON.parse(stdout);
  }

  await t.step("by a result that goes through the scheduler", async () => {
    assertEquals(await seenByPython("joined"), ONLY_PLAIN);
  });

  await t.step("by a result that an ordinary worker copies, also through the relay", async () => {
    await cluster.worker({ security });
    for (const worker of ["joined", "hidden"]) assertEquals(await seenByPython(worker), ONLY_PLAIN, worker);
  });

  await t.step("by the error of a task", async () => {
    await using fake = await FakeWorker.start(address, (await join(address, token)).security, {
      name: "fake",
    });
    const failed = client.with({ workers: ["fake"] }).submit(() => 1);
    const { key, run_id } = await fake.command("compute-task");
    const exception = bytesPayload(encodePickle(new PyObject(new PyGlobal("builtins", "BufferError"), [])));
    const texts = { exception_text: "", traceback_text: "", stimulus_id: "s" };
    await fake.send({ op: "task-erred", key, run_id, exception, traceback: null, startstops: [], ...texts });
    await failed.exception();
    await client.variable("failed").set(failed);
    assertEquals(await seenByPython("fake"), "RuntimeError");
  });

  await t.step("by registering as a Python worker", async () => {
    const member = await join(address, token);
    const register = async () => {
      await using _ = await FakeWorker.start(address, member.security, { name: "python", isPython: true });
    };
    await assertRejects(register, Error, "Python workers can't join by token");
  });
});
