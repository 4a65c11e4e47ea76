// A detached job on hosts with private disks. Only the submitter's host ever has the program's files.
import { assertEquals, assertMatch } from "@std/assert";
import { HAS_NAMESPACES, Hosts } from "../support/hosts/hosts.ts";

/** What the package `top` exports on the submitter's host. */
const TOP = "top 1.0.0,leaf 1.0.0,old 1.0.0,leaf 1.0.0";

const TASKS = `import { currentTask } from "jsr:@dask/distributed/task";
  import top from "top";
  export function load(day: string): string[] {
    console.log("loading", day, "in attempt", currentTask().attempt);
    return top;
  }`;

const nightly = (go: string) => `import { Client, workerClient } from "jsr:@dask/distributed";
  import * as bag from "jsr:@dask/distributed/bag";
  import { existsSync } from "node:fs";
  import top from "top";
  import tree from "tree";
  import { load } from "./tasks.ts";
  await using client = await Client.connect(undefined, { config: "client.yaml" });
  const loaded = client.submit(load, Deno.args[1]);
  console.log(top.join(), tree.join(), (await loaded.result()).join());
  console.log("waiting");
  while (!existsSync("${go}")) await new Promise((done) => setTimeout(done, 20));
  const nested = async (names: string[]) => (await workerClient()).submit((n: number) => 2 * n, names.length).result();
  console.log(await client.submit(nested, loaded).result(), await bag.from(client, [1, 2, 3]).count());`;

/** A program whose task module names its packages by ranges, without an import map. */
const RANGES = {
  "deno.json": "{}",
  "tasks.ts": `import late from "npm:late@^1";
    import twig from "jsr:@test/twig@^1";
    export const names = (): string => [late, twig].join();`,
  "main.ts": `import { Client } from "jsr:@dask/distributed";
    import { names } from "./tasks.ts";
    await using client = await Client.connect();
    console.log(await client.submit(names).result());`,
};

Deno.test(
  "A detached job outlives its submitter's host and its scheduler",
  { ignore: !HAS_NAMESPACES },
  async () => {
    await using hosts = await Hosts.start();
    const [head, laptop, a] = [
      await hosts.add("head", "public"),
      await hosts.add("laptop", "public"),
      await hosts.add("a", "mirror"), // which has later versions of the packages' dependencies
    ];
    await Promise.all(
      [head, laptop, a].map((host) => host.run("deno install -g -A jsr:@dask/distributed/dask")),
    );
    await head.run(`dask certs certs --address ${head.address}`);
    await head.run("dask certs certs --pair bob --role client");
    const config = (name: string) => Deno.readTextFileSync(head.outside(`home/certs/${name}.yaml`));
    const startScheduler = async () => {
      const scheduler = head.start("dask scheduler --config certs/scheduler.yaml --journal journal.db");
      await scheduler.line(/Scheduler at/);
      return scheduler;
    };
    const first = await startScheduler();
    a.write("home/worker.yaml", config("worker"));
    // With `authorization`, only tasks that use `workerClient` need this. The job's program does not.
    const pair = ["pem", "key"].map((end) => Deno.readTextFileSync(head.outside(`home/certs/client.${end}`)));
    a.write("home/tasks.pem", pair.join(""));
    const ofTasks = `DASK_DISTRIBUTED__COMM__TLS__CLIENT__CERT=${hosts.disk}/home/tasks.pem`;
    await a.start(`env ${ofTasks} dask worker --config worker.yaml --nthreads 1`).line(/Registered to/);

    laptop.write("project/client.yaml", config("client"));
    laptop.write("project/deno.json", '{ "imports": { "top": "npm:top@^1", "tree": "jsr:@test/tree@^1" } }');
    laptop.write("project/tasks.ts", TASKS);
    laptop.write("project/nightly.ts", nightly(`${hosts.disk}/shared/go`));
    const submit = (more: string) =>
      laptop.run(
        `dask job submit nightly.ts --config client.yaml --name nightly ${more} -- --day 2027-01-05`,
        "project",
      );
    assertMatch(await submit("").then(() => "accepted", String), /lacks the working directory ".*project"/);
    const id = (await submit(`--cwd ${hosts.disk}/home`)).stdout.trim();
    laptop.write("npm/package.json", '{ "type": "module", "dependencies": { "top": "^1" } }');
    laptop.write("npm/main.js", 'import top from "top"; console.log(top.join());');
    await laptop.run("deno install", "npm");
    const ofNpm = await laptop.run(
      "dask job submit main.js --config ../project/client.yaml --cwd / --wait",
      "npm",
    );
    assertEquals(ofNpm.stdout, `${TOP}\n`);

    for (const [name, text] of Object.entries(RANGES)) laptop.write(`ranges/${name}`, text);
    const ofRanges = () =>
      laptop.run("dask job submit main.ts --config ../project/client.yaml --cwd / --wait", "ranges")
        .then(({ stdout }) => stdout, String);
    await hosts.setMirror("down");
    assertMatch(await ofRanges(), /ended with 1:[^]*could not download npm:late@1.0.0/);
    await hosts.setMirror("up");
    assertEquals(await ofRanges(), "late 1.0.0,twig 1.0.0\n");
    // As on a shared disk, the worker also has a file at that path.
    a.write("ranges/tasks.ts", RANGES["tasks.ts"]);
    assertEquals(await ofRanges(), "late 1.0.0,twig 1.0.0\n");

    await laptop.run("ip link set eth0 down");
    Deno.removeSync(laptop.outside("project"), { recursive: true });

    const follower = head.start("dask job logs nightly --follow --config certs/bob.yaml");
    await follower.line(/waiting/, { stream: "stdout" });
    first.kill("SIGKILL");
    const second = await first.ended.then(startScheduler);
    Deno.writeTextFileSync(`${hosts.disk}/shared/go`, "");
    await follower.ended;
    second.kill("SIGKILL");
    await second.ended.then(startScheduler);

    const read = async (command: string) =>
      (await head.run(`dask job ${command} --config certs/bob.yaml`)).stdout;
    const output = await read("logs nightly");
    const lines = output.trimEnd().split("\n");
    assertEquals(lines.filter((line) => !line.startsWith("load-")), [
      `${TOP} twig 1.0.0,leaf 1.0.0 ${TOP}`,
      "waiting",
      "8 3",
    ]);
    assertEquals(output.match(/^load-\S+: loading 2027-01-05 in attempt 1$/gm)?.length, 1);
    const job = JSON.parse(await read("show nightly --json"));
    assertEquals(
      [job.id, job.state, job.exitCode, job.tasks.failed, job.tasks.pending],
      [id, "finished", 0, 0, 0],
    );
    const done = Object.fromEntries(
      job.functions.map(({ name, done }: Record<string, unknown>) => [name, done]),
    );
    assertEquals([done["load"], done["nested"]], [1, 1]);
    assertMatch(job.owner, /CN=client/);

    // Only this sandboxed worker has the directory. The program may not import from the registry itself.
    head.write(
      "data/plain.ts",
      `import { Client } from "jsr:@dask/distributed";
    await using client = await Client.connect();
    console.log(await client.with({ workers: ["box"] }).submit((x: number) => x + 1, 41).result());`,
    );
    const sandbox = "--name box --nthreads 1 --executor processes --task-permissions none";
    await head.start(`dask worker --config certs/worker.yaml ${sandbox}`).line(/Registered to/);
    const boxed = await head.run("dask job submit plain.ts --config ../home/certs/bob.yaml --wait", "data");
    assertEquals(boxed.stdout, "42\n");
  },
);
