// `dask revoke` and `dask tokens` against a scheduler with the files of `dask certs` and `dask token`.
import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { CommAuthError } from "../../mod.ts";
import { decodeToken } from "../../security/join/token.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";
import { Folder } from "../support/files/files.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { join, renew } from "../support/peers/token_holder.ts";
import { roleCommand, runToEnd, startRole, TestProcess } from "../support/processes.ts";

Deno.test("dask revoke saves beside the scheduler's file, or else fails with the lines to add", async () => {
  using folder = new Folder();
  const [config, mayWrite] = [`${folder.path}/scheduler.yaml`, `--allow-write=${folder.path}`];
  const dask = (...args: string[]) => runToEnd({ command: roleCommand("dask.ts", args, [mayWrite]) });
  const revoke = (...args: string[]) =>
    dask("revoke", ...args, "--config", `${folder.path}/client.yaml`, "--timeout=2m");
  const launch = (...flags: string[]) =>
    startRole("scheduler.ts", ["--config", config, "--host=127.0.0.1", "--port=0"], flags);
  const made = await dask("certs", folder.path);
  assertEquals(made.code, 0, made.stderr);
  const token = (await dask("token", "--config", config, "--address=tls://127.0.0.1:1", "--uses=3")).stdout;
  const tokenId = decodeToken(token).id;

  await using first = launch(mayWrite);
  let address = await schedulerAddress(first);
  const [gone, other] = [await join(address, token), await join(address, token)];
  await using worker = await FakeWorker.start(address, gone.security, { name: "laptop" });
  const mistyped = (id: string) => id.slice(0, -1) + (id.endsWith("0") ? "1" : "0");
  const typos = [revoke("--token", mistyped(tokenId), address), revoke(mistyped(gone.id), address)];
  for (const { code, stdout, stderr } of await Promise.all(typos)) {
    assertEquals([code, stdout], [2, ""]);
    assertStringIncludes(stderr, "is mistyped");
  }
  const tokens = async () =>
    (await dask("tokens", address, "--config", `${folder.path}/client.yaml`, "--timeout=2m")).stdout;
  assertMatch(await tokens(), new RegExp(`${tokenId} +valid .* 1 of 3 +no +1\\n[^]*${gone.id} +laptop\\n`));
  const revoked = await revoke(worker.address, address);
  assertEquals(
    [revoked.code, revoked.stdout],
    [
      0,
      `Revoked ${gone.id}. Its token, ${tokenId}, admits no more workers.\nEnded: laptop\n` +
      `Saved in the scheduler's file ${folder.path}/dask-tokens.jsonl\n`,
    ],
    revoked.stderr,
  );
  first.kill("SIGKILL");

  const [deno, ...args] = roleCommand("scheduler.ts", ["--config", config, "--host=127.0.0.1", "--port=0"]);
  const reading = (paths: string) =>
    [deno, ...args.map((arg) => arg === "--allow-read" ? `${arg}=${paths}` : arg)] as const;
  await using blind = new TestProcess({ command: reading(config), name: "scheduler" });
  await assertRejects(
    () => schedulerAddress(blind),
    Error,
    `add --allow-read=${folder.path}/dask-tokens.jsonl`,
  );

  await using second = new TestProcess({
    command: reading(`${config},${folder.path}/dask-tokens.jsonl`),
    name: "scheduler",
  });
  address = await schedulerAddress(second);
  assertEquals((await renew(address, other)).trust.revoked, [gone.id]);
  assertMatch(await tokens(), new RegExp(`${tokenId} +revoked [^]*\\n${gone.id} +20.*Z +CN=client`));
  const unsaved = await revoke("--token", folder.file("token", token), address);
  assertEquals(unsaved.code, 1);
  assertStringIncludes(unsaved.stdout, `Withdrew ${tokenId}`);
  assertStringIncludes(unsaved.stderr, `add ${mayWrite}`);
  assertStringIncludes(
    unsaved.stderr,
    `\n\n      revoked:\n        - ${tokenId}\n`,
  );
  await assertRejects(() => renew(address, other), CommAuthError);

  const [pasted, neither] = await Promise.all([revoke("--token", token, address), revoke()]);
  assertEquals([pasted.code, neither.code], [2, 2]);
  assertEquals(pasted.stderr.includes(token.slice(20, 60)), false);
  assertMatch(neither.stderr, /either the NAME of a worker, or --token/);
});
