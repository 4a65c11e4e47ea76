// Revocations and the uses of tokens outlast a scheduler and its journal.
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { call } from "../../comm/rpc/send_recv.ts";
import { CommAuthError, Config, loadConfig, Scheduler, type SchedulerOptions } from "../../mod.ts";
import { JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { dialAs, join, renew, revoke } from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";

const PKI = await JoinPki.make();
const { security } = PKI;
const IDS = ["0", "1", "2", "3"].map((digit) => `token-${digit.repeat(12)}`);

function start(options: SchedulerOptions = {}): Promise<Scheduler> {
  return Scheduler.start({ host: "127.0.0.1", port: 0, security, config: new Config(), ...options });
}

function configIn(folder: Folder): Config {
  const path = folder.file("scheduler.yaml", "distributed.comm.tls:\n  min-version: 1.3\n");
  return loadConfig({ env: { DASK_ROOT_CONFIG: path } });
}

async function list({ address }: Scheduler) {
  await using comm = await dialAs(address, security, "client");
  return await call(comm, JOIN_OPERATIONS.list_tokens, {});
}

Deno.test("A revocation outlasts the journal's folder, and the copy beside the configuration", async () => {
  using _log = new LogWatch();
  using settings = new Folder();
  const [config, member] = [configIn(settings), await PKI.joined()];
  {
    using state = new Folder();
    await using first = await start({ config, journal: `${state.path}/journal` });
    await revoke(first.address, security, "worker", member.id);
  }
  using state = new Folder();
  const journal = `${state.path}/journal`;
  for (const options of [{ config, journal }, { journal }]) {
    await using next = await start(options);
    await assertRejects(() => renew(next.address, member), CommAuthError);
  }
});

Deno.test("Concurrent revocations are all saved, and add to the option tlsRevoked", async () => {
  using _log = new LogWatch();
  using folder = new Folder();
  const config = configIn(folder);
  {
    await using first = await start({ config });
    await Promise.all(IDS.map((id) => revoke(first.address, security, "token", id)));
  }
  const more = config.with({ "distributed.comm.tls.revoked": ["2f"] });
  await using second = await start({ config, security: { ...security, tlsRevoked: ["1f"] } });
  assertEquals((await list(second)).revoked.map(({ id }) => id).sort(), ["1f", ...IDS]);
  await using third = await start({ config: more, security: { ...security, tlsRevoked: ["1f"] } });
  assertEquals((await list(third)).revoked.map(({ id }) => id).slice(0, 2), ["2f", "1f"]);
});

Deno.test("Scheduler repairs a last line that a crash cut off, and does not start with other damage", async () => {
  using _log = new LogWatch();
  using folder = new Folder();
  const config = configIn(folder);
  const lines = IDS.map((id) => JSON.stringify({ kind: "revoked", id }));
  for (const text of [`${lines[0]}\n{"kind":"rev`, `\ufeff${lines[0]}\r\n`, `${lines[0]}`]) {
    folder.file("dask-tokens.jsonl", text);
    {
      await using first = await start({ config });
      await revoke(first.address, security, "token", IDS[1] ?? "");
    }
    await using second = await start({ config });
    assertEquals((await list(second)).revoked.map(({ id }) => id), IDS.slice(0, 2));
  }
  folder.file("dask-tokens.jsonl", `${lines[0]}\n{"kind":"rev\n${lines[1]}\n`);
  await assertRejects(() => start({ config }), Error, "line 2 is damaged");
});

Deno.test("A token admits only as many workers as it has uses, at once and across a restart", async () => {
  using _log = new LogWatch();
  using folder = new Folder();
  const [config, token] = [configIn(folder), await PKI.token("tls://127.0.0.1:1", { uses: 3 })];
  {
    await using first = await start({ config });
    await renew(first.address, await join(first.address, token));
  }
  await using second = await start({ config });
  const outcomes = await Promise.allSettled([1, 2, 3, 4].map(() => join(second.address, token)));
  const refusals = outcomes.filter((outcome) => outcome.status === "rejected");
  assertEquals(refusals.length, 2);
  for (const { reason } of refusals) assertMatch(reason.message, /is used up \(--uses 3\)/);
  assertEquals((await list(second)).tokens.map(({ state, uses_left }) => [state, uses_left]), [[
    "used up",
    0,
  ]]);
});

Deno.test("Scheduler refuses a token with a limit if it can't save the count, which takes no use", async () => {
  using _log = new LogWatch();
  await using scheduler = await start();
  const token = await PKI.token(scheduler.address, { uses: 1 });
  await assertRejects(() => join(scheduler.address, token), Error, "can't save the count");
  assertEquals((await list(scheduler)).tokens.map(({ uses_left }) => uses_left), [1]);
});
