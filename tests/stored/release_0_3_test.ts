/** Files that 0.3.0 wrote still open. `testdata/README.md` describes them. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Client, type Future, Scheduler, Worker } from "../../mod.ts";
import { decodeToken, encodeToken } from "../../security/join/token.ts";
import { copiedRelease, dask } from "../support/stored.ts";

function startScheduler(folder: string): Promise<Scheduler> {
  const [config, journal] = [`${folder}/scheduler.yaml`, `${folder}/scheduler.journal`];
  return Scheduler.start({ host: "127.0.0.1", port: 0, config, journal });
}

Deno.test("a worker with an identity of 0.3.0 finishes the work in its journal, which has the job's record", async () => {
  using folder = copiedRelease("0.3.0");
  await using scheduler = await startScheduler(folder.path);
  const identity = `${folder.path}/identity/worker-0.json`;
  Deno.writeTextFileSync(identity, Deno.readTextFileSync(identity).replace(/tls:[^"]+/, scheduler.address));
  // The worker replaces the one in the journal, which has the same name.
  await using _worker = await Worker.start(scheduler.address, {
    name: "old",
    nthreads: 1,
    resources: { later: 1 },
    identityDirectory: `${folder.path}/identity`,
  });
  const config = `${folder.path}/client.yaml`;
  await using client = await Client.connect(scheduler.address, { config });
  const shared = {
    squares: await client.dataset<Future<number>[]>("squares").get(),
    total: await client.variable<Future<number>>("total").get(),
  };
  assertEquals(await client.gather(shared), { squares: [1, 4, 9], total: 140 });
  assertMatch(await dask("job", "show", "report", scheduler.address, "--config", config), /day-3[^]*no data/);
});

Deno.test("a token of 0.3.0 admits a worker, unless its journal has the token's revocation", async () => {
  using folder = copiedRelease("0.3.0");
  await using scheduler = await startScheduler(folder.path);
  const join = (name: string) => {
    const token = decodeToken(Deno.readFileSync(`${folder.path}/${name}`));
    return Worker.start(undefined, {
      nthreads: 1,
      join: encodeToken({ ...token, address: scheduler.address }),
    });
  };
  await assertRejects(() => join("revoked-token"), Error, "withdrawn");
  await using _worker = await join("token");
  await using client = await Client.connect(scheduler.address, { config: `${folder.path}/client.yaml` });
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
});

Deno.test("a revocation in a journal of 0.3.0 outlasts that journal", async () => {
  using folder = copiedRelease("0.3.0");
  await (await startScheduler(folder.path)).close();
  Deno.removeSync(`${folder.path}/scheduler.journal`);
  await using scheduler = await startScheduler(folder.path);
  const token = decodeToken(Deno.readFileSync(`${folder.path}/revoked-token`));
  const join = encodeToken({ ...token, address: scheduler.address });
  await assertRejects(() => Worker.start(undefined, { nthreads: 1, join }), Error, "withdrawn");
});

Deno.test("tasks load their results from a cache of 0.3.0", async () => {
  using folder = copiedRelease("0.3.0");
  await using client = await Client.connect();
  // The source is part of the entries' keys, so no transpiler may reformat it. A miss draws other numbers.
  const source = "return { id, at: new Date(id), drawn: Math.random(), error: new RangeError('no ' + id) }";
  const draw = new Function("id", source) as (id: number) => { at: Date; drawn: number; error: Error };
  const drawn = await client.gather(
    client.with({ cache: `${folder.path}/cache`, pure: true }).map(draw, [1, 2]),
  );
  assertEquals(drawn.map(({ at, drawn, error }) => [at, drawn, String(error)]), [
    [new Date(1), 0.5153269910739335, "RangeError: no 1"],
    [new Date(2), 0.09710784244818227, "RangeError: no 2"],
  ]);
});
