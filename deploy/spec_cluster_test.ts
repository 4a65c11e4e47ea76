import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  type ClusterRole,
  type ClusterWorker,
  Config,
  DistributedError,
  Scheduler,
  Security,
  SpecCluster,
  type StartScheduler,
  type StartWorker,
  TimeoutError,
  Worker,
} from "../mod.ts";

const security = await Security.temporary();

/** Starts roles in this program, and notes what becomes of them. */
class Roles {
  readonly log: string[] = [];

  readonly scheduler: StartScheduler = async () => {
    const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    return this.#noted("scheduler", scheduler);
  };

  readonly worker: StartWorker = async (address, { name, signal }) => {
    const worker = await Worker.start(address, { name, signal, nthreads: 1, security });
    return this.#noted(name, worker);
  };

  #noted(name: string, role: ClusterRole): ClusterRole {
    this.log.push(`${name} starts`);
    role.finished.then(() => this.log.push(`${name} ends`));
    return role;
  }
}

Deno.test("SpecCluster starts its roles by functions, scales, and ends them with the scheduler last", async () => {
  const roles = new Roles();
  const { scheduler, worker } = roles;
  await using cluster = await SpecCluster.start({
    scheduler,
    worker,
    workers: { "1": worker },
    nWorkers: 1,
    security,
  });
  assertEquals([...cluster.workers.keys()].sort(), ["0", "1"]);
  await cluster.scale(3);
  assertEquals([...cluster.workers.keys()].sort(), ["0", "1", "2"]);
  await using client = await cluster.connectClient();
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  await cluster.scale(2);
  assertEquals(roles.log.at(-1), "2 ends");
  await cluster.close();
  assertEquals(roles.log.at(-1), "scheduler ends");
  assertEquals(roles.log.filter((line) => line.endsWith("ends")).length, 4);
});

Deno.test("SpecCluster ends all roles if one can't be started", async () => {
  const roles = new Roles();
  const { scheduler, worker } = roles;
  const workers = { good: worker, bad: () => Promise.reject(new Error("no machine is free")) };
  await assertRejects(() => SpecCluster.start({ scheduler, workers, security }), Error, "no machine is free");
  assertEquals(roles.log.toSorted(), ["good ends", "good starts", "scheduler ends", "scheduler starts"]);
});

Deno.test("SpecCluster closes a worker that starts after its start-up was aborted", async () => {
  const roles = new Roles();
  const arrived = Promise.withResolvers<void>();
  const begun = Promise.withResolvers<void>();
  await using cluster = await SpecCluster.start({
    scheduler: roles.scheduler,
    worker: async (address, { name }) => {
      begun.resolve();
      await arrived.promise;
      return await roles.worker(address, { name, signal: new AbortController().signal });
    },
    security,
  });
  const controller = new AbortController();
  const scaling = cluster.scale(1, { signal: controller.signal });
  await begun.promise;
  controller.abort(new TypeError("no time"));
  arrived.resolve();
  await assertRejects(() => scaling, TypeError, "no time");
  assertEquals([cluster.workers.size, roles.log.slice(1)], [0, ["0 starts", "0 ends"]]);
});

Deno.test("SpecCluster closes a worker that registers under another name, and starts no other", async () => {
  const roles = new Roles();
  const worker: StartWorker = (address, { name, signal }) =>
    roles.worker(address, { name: `other-${name}`, signal });
  const config = new Config().with({ "distributed.deploy.lost-worker-timeout": "100ms" });
  await using cluster = await SpecCluster.start({ scheduler: roles.scheduler, worker, security, config });
  await assertRejects(() => cluster.scale(1), TimeoutError, 'Worker "0" did not register under its name');
  assertEquals([cluster.workers.size, roles.log.slice(1)], [0, ["other-0 starts", "other-0 ends"]]);
});

Deno.test("SpecCluster waits for a worker that registers after its function has returned", async () => {
  const roles = new Roles();
  let starts = 0;
  const returned = Promise.withResolvers<void>();
  const worker: StartWorker = (address, start) => {
    starts++;
    const started = returned.promise.then(() => roles.worker(address, start));
    // As `sbatch` does.
    queueMicrotask(() => returned.resolve());
    const finished = started.then((role) => role.finished);
    return Promise.resolve({ address: "", finished, close: async () => await (await started).close() });
  };
  await using cluster = await SpecCluster.start({
    scheduler: roles.scheduler,
    worker,
    nWorkers: 1,
    security,
    config: new Config().with({ "distributed.deploy.lost-worker-timeout": "120s" }),
  });
  await cluster.scale(2);
  await using client = await cluster.connectClient();
  const { workers } = await client.schedulerInfo();
  assertEquals([starts, Object.values(workers).map(({ name }) => name).sort()], [2, ["0", "1"]]);
});

Deno.test("SpecCluster.scale moves the results of a worker whose start has not ended", async () => {
  const roles = new Roles();
  const worker: StartWorker = async (address, start) => {
    const role = await roles.worker(address, start);
    await new Promise((resolve) => start.signal.addEventListener("abort", resolve));
    return role;
  };
  const workers = { first: roles.worker };
  await using cluster = await SpecCluster.start({ scheduler: roles.scheduler, worker, workers, security });
  await using client = await cluster.connectClient();
  cluster.adapt({ minimum: 2 });
  await client.waitForWorkers(2);
  const value = await client.scatter(new Uint8Array(1e5), { workers: ["0"] });
  await cluster.scale(1);
  assertEquals([roles.log.at(-1), (await value.result()).length], ["0 ends", 1e5]);
});

Deno.test("SpecCluster.scale spares the actor of a worker whose start has not ended", async () => {
  const roles = new Roles();
  const chosen = Promise.withResolvers<void>();
  const worker: StartWorker = async (address, start) => {
    const role = await roles.worker(address, start);
    start.signal.addEventListener("abort", () => chosen.resolve());
    await chosen.promise;
    return role;
  };
  const first: StartWorker = async (address, start) => {
    const role = await roles.worker(address, start);
    role.finished.then(chosen.resolve);
    return role;
  };
  const { scheduler } = roles;
  await using cluster = await SpecCluster.start({ scheduler, worker, workers: { first }, security });
  await using client = await cluster.connectClient();
  cluster.adapt({ minimum: 2 });
  await client.waitForWorkers(2);
  await using _actor = await client.with({ workers: ["0"] }).actor(class {});
  await cluster.scale(1);
  assertEquals([...cluster.workers.keys()], ["0"]);
});

Deno.test("SpecCluster finds a worker that has no address by its name, and closes it when it is lost", async () => {
  const { scheduler } = new Roles();
  const started = Promise.withResolvers<Worker>();
  const job = Promise.withResolvers<void>();
  await using cluster = await SpecCluster.start({
    scheduler,
    worker: async (address, { name }) => {
      const worker = await Worker.start(address, { name, nthreads: 1, security });
      started.resolve(worker);
      return { finished: job.promise, close: () => worker.close().then(job.resolve) };
    },
    nWorkers: 1,
    security,
    config: new Config().with({ "distributed.deploy.lost-worker-timeout": "500ms" }),
  });
  const worker = await started.promise;
  assertEquals([...cluster.workers], [["0", worker.address]]);
  await worker.close(); // the job itself goes on
  await job.promise;
  assertEquals(cluster.workers.size, 0);
});

Deno.test("SpecCluster follows a worker that has no address through a restart", async () => {
  const roles = new Roles();
  await using cluster = await SpecCluster.start({
    scheduler: roles.scheduler,
    worker: async (address, start) => {
      const role = await roles.worker(address, start);
      return { finished: role.finished, close: () => role.close() };
    },
    nWorkers: 1,
    security,
    config: new Config().with({ "distributed.deploy.lost-worker-timeout": null }),
  });
  await using client = await cluster.connectClient();
  await client.restart({ timeout: "60s" });
  await cluster.scale(1);
  assertEquals([...cluster.workers.values()], Object.keys(await client.nthreads()));
});

Deno.test("SpecCluster reports a worker that exits before it registers", async () => {
  const { scheduler } = new Roles();
  const ended = { address: "", finished: Promise.resolve(), close: () => Promise.resolve() };
  const worker = () => Promise.resolve(ended);
  await using cluster = await SpecCluster.start({ scheduler, worker, security });
  await assertRejects(() => cluster.scale(1), DistributedError, 'Worker "0" ended before it registered');
  const failed = { ...ended, finished: Promise.reject(new Error("no quota")) };
  failed.finished.catch(() => {});
  const workers = { bad: () => Promise.resolve(failed) };
  await assertRejects(() => SpecCluster.start({ scheduler, workers, security }), Error, "no quota");
});

Deno.test("SpecCluster.scale keeps the workers that started if another one can't be", async () => {
  const roles = new Roles();
  const worker: StartWorker = (address, start) =>
    start.name === "1" ? Promise.reject(new Error("no machine is free")) : roles.worker(address, start);
  await using cluster = await SpecCluster.start({ scheduler: roles.scheduler, worker, security });
  await assertRejects(() => cluster.scale(3), Error, "no machine is free");
  assertEquals([...cluster.workers.keys()], ["0", "2"]);
  await cluster.scale(3);
  assertEquals([...cluster.workers.keys()], ["0", "2", "3"]);
});

Deno.test("SpecCluster without a way to start workers can't grow", async () => {
  const { scheduler } = new Roles();
  await using cluster = await SpecCluster.start({ scheduler, security });
  const error = await assertRejects(() => cluster.scale(1), DistributedError, "can't start more workers");
  assertEquals(error.code, "CLUSTER_FIXED");
  assertThrows(() => cluster.adapt(), DistributedError, "can't start more workers");
  await assertRejects(() => SpecCluster.start({} as never), TypeError, "starts a scheduler");
});

Deno.test("SpecCluster.close ends the scheduler although a worker can't be ended, and says so", async () => {
  const roles = new Roles();
  const worker: StartWorker = async (address, start) => {
    const role = await roles.worker(address, start);
    const close = async () => {
      await role.close();
      throw new Error("no answer");
    };
    return { address: role.address, finished: role.finished, close };
  };
  const cluster = await SpecCluster.start({ scheduler: roles.scheduler, worker, nWorkers: 1, security });
  await assertRejects(() => cluster.close(), Error, "no answer");
  await cluster.finished;
  assertEquals(roles.log.at(-1), "scheduler ends");
});

Deno.test("SpecCluster.scale closes a worker that is being restarted, unless it has a name of its own", async () => {
  const roles = new Roles();
  const inner: ClusterWorker[] = [];
  const closed: string[] = [];
  const first = Promise.withResolvers<void>();
  // As a nanny: it goes on when its worker has ended.
  const worker: StartWorker = async (address, start) => {
    const role = await roles.worker(address, start);
    inner.push(role);
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    const close = () => {
      closed.push(start.name);
      first.resolve();
      return role.close().then(resolve);
    };
    return { address: role.address, finished, close };
  };
  const { scheduler } = roles;
  await using cluster = await SpecCluster.start({ scheduler, worker, workers: { gpu: worker }, security });
  await cluster.scale(2);
  await using client = await cluster.connectClient();
  await Promise.all(inner.map((role) => role.close()));
  while (Object.keys(await client.nthreads()).length > 0);
  await cluster.scale(1);
  await first.promise;
  assertEquals([closed, [...cluster.workers.keys()]], [["0"], ["1"]]);
});
