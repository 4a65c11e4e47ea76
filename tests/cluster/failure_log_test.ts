import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { wait } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";

Deno.test("No role logs the arguments of a task, an actor or Client.run by default, at any level", async () => {
  const program = `
    import { Client } from ${JSON.stringify(import.meta.resolve("../../mod.ts"))};
    await using client = await Client.connect(undefined, { config: { logging: { distributed: "debug" } } });
    const login = { password: ["made", "up"].join("-") };
    const query = (_login) => { throw new Error("the database is busy"); };
    class Database {
      constructor(_login, isDown) { if (isDown) throw new Error("the database is down"); }
      query(_login) { throw new Error("the table is locked"); }
    }
    await client.with({ retries: 1 }).submit(query, login).exception();
    await client.run(query, login).catch(() => {});
    await client.actor(Database, login, true).then(undefined, () => {});
    await (await client.actor(Database, login, false)).query(login).then(undefined, () => {});`;
  const { code, stderr } = await runToEnd({ command: [Deno.execPath(), "eval", program] });
  assertEquals(code, 0, stderr);
  assertMatch(stderr, /Compute Failed.*the database is busy.*Compute Failed.*the database is down/s);
  assertNotMatch(stderr, /made-up/);
});

Deno.test("Worker logs each failed run of a task: key, attempt, function, error, and arguments if asked", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ config: { "distributed.worker.log-arguments": true } });
  const { client } = cluster;
  const divide = (x: number, _y: unknown) => {
    throw new RangeError(`no ${x}`);
  };
  const input = client.submit((x) => x, 5);
  const future = client.with({ retries: 1 }).submit(divide, 7, { rows: [input] });
  await future.exception();
  const text = log.lines.join("\n");
  assertEquals(text.match(/Compute Failed/g)?.length, 1);
  assertMatch(text, /Attempt 1 of at most 2 of task divide-\w+ failed: RangeError\("no 7"\)$/m);
  assertMatch(text, new RegExp(`Key: +${future.key}\\n +Attempt: +2\\n +Function: +divide\\n`));
  assertMatch(
    text,
    new RegExp(`Arguments: \\[7,\\{"rows":\\[null\\]\\}\\], with the results of ${input.key}\\n`),
  );
  assertMatch(text, /Exception: RangeError\("no 7"\)/);
  let counted = 0; // told with the next heartbeat
  while (counted < 2) {
    const { workers } = await client.schedulerInfo();
    counted = Object.values(workers)[0]?.metrics?.failedRuns ?? 0;
  }
  assertEquals(counted, 2);
});

Deno.test("The failure of a garbage-collected Future is logged, unless user code has observed it", async () => {
  const script = new URL("../support/fixtures/forgotten_failure.ts", import.meta.url).href;
  const { code, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "--no-check", "--v8-flags=--expose-gc", script],
  });
  assertEquals(code, 0, stderr);
  const told = stderr.match(/Task "(\w+)-\w+" failed, and the program never checked its Future: \w+: \w+/g);
  assertEquals(told?.length, 1, stderr);
  assertMatch(told?.[0] ?? "", /^Task "unseen-.*RangeError: unseen$/);
});

Deno.test("A client that closes logs unobserved failures, once for all their dependents", async () => {
  using log = new LogWatch();
  {
    await using cluster = await startCluster({ nWorkers: 1 });
    const { client } = cluster;
    const fail = (name: string) => {
      throw new RangeError(name);
    };
    const unseen = client.submit(fail, "unseen");
    const next = client.submit((x: unknown) => x, unseen);
    const seen = client.submit(fail, "seen");
    await wait([next]);
    await seen.exception();
    await client.close({ cancel: true });
  }
  const told = log.lines.filter((line) => line.includes("never checked its Future"));
  assertEquals(told.length, 1, told.join("\n"));
  assertMatch(told[0] ?? "", /RangeError: unseen$/);
});

Deno.test("A released Future logs a failure that user code never observed, not even by its status", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const fail = (name: string) => {
    throw new RangeError(name);
  };
  const futures = cluster.client.map(fail, ["unseen", "seen"]);
  await wait(futures);
  const [, seen] = futures;
  assertEquals(seen?.status, "error");
  for (const future of futures) future.release();
  const told = log.lines.filter((line) => line.includes("never checked its Future"));
  assertEquals(told.length, 1, told.join("\n"));
  assertMatch(told[0] ?? "", /RangeError: unseen/);
});

Deno.test("A task that fails again counts as a new failure, even if user code observed the first one", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const client = cluster.client.with({ key: "x" });
  const fail = () => {
    throw new RangeError("again");
  };
  const told = () => log.lines.filter((line) => line.includes("never checked its Future")).length;
  for (const seen of [true, false]) {
    using future = client.submit(fail);
    await wait([future]);
    if (seen) await future.exception();
  }
  assertEquals(told(), 1);
  using retried = client.submit(fail);
  using dependent = cluster.client.submit((x: unknown) => x, retried);
  await dependent.exception();
  await cluster.client.retry([dependent]);
  await wait([dependent]);
  dependent.release();
  assertEquals(told(), 2);
});

Deno.test("A program without permission to read this package gets one warning", async () => {
  const script = new URL("../support/fixtures/local_client.ts", import.meta.url).href;
  const { code, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--no-prompt", "--allow-net", "--no-check", script],
  });
  assertEquals(code, 1);
  assertMatch(stderr, /Cannot start threads for tasks: they load \S+; add --allow-read=\S+/);
  assertEquals(stderr.match(/allow-read/g)?.length, 1, stderr);
});

Deno.test("A program that has finished but does not exit is warned that its client is still open", async () => {
  const script = new URL("../support/fixtures/lingering_program.ts", import.meta.url).href;
  await using program = new TestProcess({
    command: [Deno.execPath(), "run", "-A", "--no-check", script],
  });
  // It is told ten seconds after it has started a cluster and computed something.
  const deadline = 180;
  await program.line(/If the program is done, the Client keeps it running: call its close\(\)/, { deadline });
  await program.line(/^.+\n.+\n/, { stream: "stdout", deadline });
  assertEquals(program.stdout, "2\npending\n");
});

Deno.test("A client logs the first unobserved failures of each kind, and counts the rest", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const fail = (x: number) => {
    throw x < 20 ? new RangeError(`no ${x}`) : new TypeError("rare");
  };
  const futures = client.map(fail, Array(21).keys());
  const dependents = client.map((x: unknown) => x, futures); // they are not failures of their own
  await wait(dependents);
  for (const future of futures.slice(0, 10)) future.release();
  await client.close({ cancel: true });
  const told = log.lines.filter((line) => line.includes("never checked its Future"));
  assertEquals(told.map((line) => line.match(/\w+Error/)?.[0]), [
    ...Array(5).fill("RangeError"),
    "TypeError",
  ]);
  assertMatch(log.lines.join("\n"), /not logged: 15 of "fail" with RangeError/);
  assertEquals(dependents.length, 21);
});
