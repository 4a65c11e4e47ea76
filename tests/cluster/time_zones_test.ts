/** A task computes local times as its program does, whatever the worker's time zone is. */

import { assertEquals, assertNotEquals } from "@std/assert";
import { Scheduler } from "../../mod.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { Folder } from "../support/files/files.ts";
import { roleCommand, runToEnd, TestProcess } from "../support/processes.ts";
import { CONFIG, MOD } from "../support/programs/state_outcomes.ts";

const FIXTURE = import.meta.resolve("../support/fixtures/local_times.ts");

const HEAD = `import { Client, delayed, workerClient } from "${MOD}";
  await using client = await Client.connect(Deno.args[0]);
  const hour = () => new Date(0).getHours();`;

const COMPARED = `${HEAD}
  import { localTimes } from "${FIXTURE}";
  const remote = (await client.submit(localTimes).result()).map((one) => JSON.stringify(one));
  const local = localTimes().map((one) => JSON.stringify(one));
  console.log(JSON.stringify(local.flatMap((one, i) => one === remote[i] ? [] : [[one, remote[i]]]).slice(0, 4)));`;

const INHERITED = `${HEAD}
  import { from } from "${import.meta.resolve("../../bag.ts")}";
  const subtask = async () => await (await workerClient()).submit(() => new Date(0).getHours()).result();
  const actor = await client.actor(class { hour() { return new Date(0).getHours(); } });
  const hours = [
    await client.submit(hour).result(),
    await client.submit(subtask).result(),
    await actor.hour(),
    ...await from(client, [0]).map((time) => new Date(time).getHours()).toArray(),
    await client.compute(delayed((date) => date.getHours())(delayed(() => new Date(0))())).result(),
    await client.with({ cache: Deno.args[1], pure: true }).submit(hour).result(),
    ...Object.values(await client.run(hour)),
  ];
  const { key } = client.with({ pure: true }).submit(hour);
  Deno.env.set("TZ", "Africa/Lagos");
  console.log(JSON.stringify({ hours, key, changed: await client.submit(hour).result() }));`;

for (const executor of ["threads", "processes"]) {
  Deno.test(`Tasks in ${executor} have their program's time zone`, async (t) => {
    using folder = new Folder();
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
    const flags = [scheduler.address, "--no-nanny", "--nthreads", "1", "--executor", executor];
    await using _worker = new TestProcess({
      command: roleCommand("worker.ts", flags, ["--allow-run", "--allow-env", "--allow-write"]),
      env: { TZ: "America/Lima" },
    });
    const run = async (source: string, TZ: string) => {
      const args = [
        folder.file(`${crypto.randomUUID()}.ts`, source),
        scheduler.address,
        `${folder.path}/cache`,
      ];
      const command = [Deno.execPath(), "run", "-A", "--quiet", ...CONFIG, ...args] as const;
      const { stdout, stderr } = await runToEnd({ command, env: { TZ } });
      return JSON.parse(stdout || JSON.stringify(stderr));
    };

    const zones = ["America/New_York", "Europe/Berlin", "Australia/Lord_Howe", "Pacific/Apia", "UTC"];
    for (const zone of executor === "threads" ? gateSample(zones, 3) : ["Asia/Kathmandu"]) {
      await t.step(`as a process in ${zone} does`, async () => assertEquals(await run(COMPARED, zone), []));
    }

    await t.step("also in subtasks, actors, Bags, graphs and caches, while other programs run", async () => {
      const all = await Promise.all(
        ["Asia/Tokyo", "UTC", "America/Lima", "GMT+3"].map((zone) => run(INHERITED, zone)),
      );
      assertEquals(all.map(({ hours }) => hours), [9, 0, 19, 21].map((hour) => Array(7).fill(hour)));
      assertEquals(all.map(({ changed }) => changed), [1, 1, 1, 1]);
      assertNotEquals(all[0].key, all[1].key);
    });
  });
}
