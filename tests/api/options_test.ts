/**
 * Every public function that takes options refuses unknown options and invalid values. The list of functions
 * comes from the documentation, so that a new one can't be forgotten.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  asCompleted,
  Client,
  delayed,
  DistributedError,
  getTaskStream,
  killWorker,
  loadConfig,
  LocalCluster,
  MemorySampler,
  Nanny,
  performanceReport,
  progress,
  progressOf,
  registerClass,
  remoteModule,
  Scheduler,
  Security,
  SlurmCluster,
  SpecCluster,
  SSHCluster,
  wait,
  Worker,
  workerClient,
} from "../../mod.ts";
import { functionsWithOptions } from "../support/docs/api.ts";

/** Calls a function with some options, all else being right. */
type Call = (options: never) => unknown;

function callsOn(
  cluster: LocalCluster,
  scheduler: Scheduler,
  client: Client,
): Readonly<Record<string, Call>> {
  const future = client.submit(() => 1);
  const futures = [future];
  const plugin = killWorker();
  return {
    "Client.connect": (options) => Client.connect(cluster.schedulerAddress, options),
    "Client.with": (options) => client.with(options),
    "Client.compute": (options) => client.compute([], options),
    "Client.graph": (options) => client.graph({}, options),
    "Client.persist": (options) => client.persist([], options),
    "Client.gather": (options) => client.gather(futures, options),
    "Client.mapStream": (options) => client.mapStream((x: number) => x, [1], options),
    "Client.scatter": (options) => client.scatter(1, options),
    "Client.replay": (options) => client.replay("x", options),
    "Client.inputsOf": (options) => client.inputsOf("x", options),
    "Client.cancel": (options) => client.cancel(futures, options),
    "Client.retry": (options) => client.retry(futures, options),
    "Client.close": (options) => client.close(options),
    "Client.shutdown": (options) => client.shutdown(options),
    "Client.replicate": (options) => client.replicate(futures, options),
    "Client.rebalance": (options) => client.rebalance(null, options),
    "Client.listCache": (options) => client.listCache("cache", options),
    "Client.clearCache": (options) => client.clearCache("cache", options),
    "Client.memoryManager": (options) => client.memoryManager("running", options),
    "Client.registerPlugin": (options) => client.registerPlugin(plugin, options),
    "Client.restart": (options) => client.restart(options),
    "Client.restartWorkers": (options) => client.restartWorkers([], options),
    "Client.retireWorkers": (options) => client.retireWorkers(options),
    "Client.unregisterPlugin": (options) => client.unregisterPlugin(plugin, options),
    "Client.waitForWorkers": (options) => client.waitForWorkers(0, options),
    "Client.benchmarkHardware": (options) => client.benchmarkHardware(options),
    "Client.callStack": (options) => client.callStack(null, options),
    "Client.dashboardLink": (options) => client.dashboardLink(options),
    "Client.explain": (options) => client.explain("x", options),
    "Client.dumpClusterState": (options) => client.dumpClusterState(options),
    "Client.getSchedulerLogs": (options) => client.getSchedulerLogs(options),
    "Client.getTaskStream": (options) => client.getTaskStream(undefined, options),
    "Client.getVersions": (options) => client.getVersions(options),
    "Client.getWorkerLogs": (options) => client.getWorkerLogs(options),
    "Client.hasWhat": (options) => client.hasWhat(options),
    "Client.links": (options) => client.links(undefined, options),
    "Client.nbytes": (options) => client.nbytes(options),
    "Client.nthreads": (options) => client.nthreads(options),
    "Client.performanceMetrics": (options) => client.performanceMetrics(options),
    "Client.processing": (options) => client.processing(options),
    "Client.profile": (options) => client.profile(undefined, options),
    "Client.schedulerInfo": (options) => client.schedulerInfo(options),
    "Client.story": (options) => client.story(future, options),
    "Client.whoHas": (options) => client.whoHas(futures, options),
    "Client.consoleLines": (options) => client.consoleLines(options),
    "Client.datasets": (options) => client.datasets(options),
    "Client.getActor": (options) => client.getActor("a", options),
    "Client.queue": (options) => client.queue("q", 0, options),
    "Dataset.get": (options) => client.dataset("d").get(options),
    "Dataset.publish": (options) => client.dataset("d").publish(1, options),
    "Dataset.unpublish": (options) => client.dataset("d").unpublish(options),
    "Delayed.compute": (options) => delayed(() => 1)().compute(options),
    "Future.result": (options) => future.result(options),
    "Future.exception": (options) => future.exception(options),
    "Future.cancel": (options) => future.cancel(options),
    "Future.retry": (options) => future.retry(options),
    "Cluster.adapt": (options) => cluster.adapt(options),
    "Cluster.close": (options) => cluster.close(options),
    "Cluster.connectClient": (options) => cluster.connectClient(options),
    "Cluster.scale": (options) => cluster.scale(0, options),
    "LocalCluster.start": (options) => LocalCluster.start(options),
    "MemorySampler.sample": (options) => new MemorySampler().sample("a", options),
    "MemorySampler.toTable": (options) => new MemorySampler().toTable(options),
    "Metadata.get": (options) => client.metadata("m").get(options),
    "Metadata.set": (options) => client.metadata("m").set(1, options),
    "MultiLock.acquire": (options) => client.multiLock(["l"]).acquire(options),
    "Nanny.restart": (options) => Nanny.prototype.restart.call(undefined as never, options),
    "Nanny.start": (options) => Nanny.start(cluster.schedulerAddress, options),
    "Queue.get": async (options) => (await client.queue("q")).get(options),
    "Queue.put": async (options) => (await client.queue("q")).put(1, options),
    "Queue.size": async (options) => (await client.queue("q")).size(options),
    "SSHCluster.start": (options) => SSHCluster.start(options),
    "SlurmCluster.start": (options) => SlurmCluster.start(options),
    "Scheduler.start": (options) => Scheduler.start(options),
    "Scheduler.retireWorkers": (options) => scheduler.retireWorkers(options),
    "Security.temporary": (options) => Security.temporary(options),
    "Semaphore.acquire": (options) => client.lock("l").acquire(options),
    "Semaphore.count": (options) => client.lock("l").count(options),
    "SharedEvent.clear": (options) => client.event("e").clear(options),
    "SharedEvent.isSet": (options) => client.event("e").isSet(options),
    "SharedEvent.set": (options) => client.event("e").set(options),
    "SharedEvent.wait": (options) => client.event("e").wait(options),
    "SpecCluster.start": (options) => SpecCluster.start(options),
    "Submitter.compute": (options) => client.with({}).compute([], options),
    "Submitter.graph": (options) => client.with({}).graph({}, options),
    "Submitter.persist": (options) => client.with({}).persist([], options),
    "Submitter.gather": (options) => client.with({}).gather(futures, options),
    "Submitter.mapStream": (options) => client.with({}).mapStream((x: number) => x, [1], options),
    "Submitter.scatter": (options) => client.with({}).scatter(1, options),
    "Submitter.with": (options) => client.with({}).with(options),
    "TaskStream.runs": async (options) => (await getTaskStream({ client })).runs(options),
    "Topic.events": (options) => client.topic("t").events(options),
    "Topic.log": (options) => client.topic("t").log(1, options),
    "Topic.subscribe": (options) => client.topic("t").subscribe(options),
    "Variable.get": (options) => client.variable("v").get(options),
    "Variable.set": (options) => client.variable("v").set(1, options),
    "Worker.start": (options) => Worker.start(cluster.schedulerAddress, options),
    "Worker.closeGracefully": (options) => Worker.closeGracefully([], options),
    "asCompleted": (options) => asCompleted(futures, options),
    "delayed": (options) => delayed(() => 1, options),
    "getTaskStream": (options) => getTaskStream(options),
    "killWorker": (options) => killWorker(options),
    "loadConfig": (options) => loadConfig(options),
    "performanceReport": (options) => performanceReport("x.html", options),
    "progress": (options) => progress(futures, options),
    "progressOf": (options) => progressOf(futures, options),
    "registerClass": (options) => registerClass(class Unused {}, options),
    "remoteModule": (options) => remoteModule("data:text/javascript,", options),
    "wait": (options) => wait(futures, options),
    "workerClient": (options) => workerClient(options),
  };
}

/** Returns the message of the TypeError that a call fails with. */
async function refusalOf(call: Call, options: unknown): Promise<string> {
  try {
    await call(options as never);
  } catch (error) {
    assert(error instanceof TypeError, `${String(error)} is no TypeError`);
    assert(error instanceof DistributedError);
    assertEquals(error.code, "BAD_ARGUMENT");
    return error.message;
  }
  throw new Error(`It took ${Deno.inspect(options)}`);
}

Deno.test("every public function rejects unknown options and invalid values, and names the option", async (t) => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  const calls = callsOn(cluster, scheduler, client);
  // The documentation lists no methods of a constant, and none that a type takes from another.
  const listed = Object.keys(calls).filter((name) => !/^(?:Security\.|Submitter\.(?!with))/.test(name));
  assertEquals(listed.sort(), await functionsWithOptions("./mod.ts"));
  for (const [name, call] of Object.entries(calls)) {
    await t.step(name, async () => {
      assertMatch(await refusalOf(call, 0.3), /takes options as an object such as \{ \w+: .* \}, not 0\.3$/);
      const unknown = await refusalOf(call, { zzzzzz: 1 });
      assertMatch(unknown, /has no option "zzzzzz" \(known: \w+(, \w+)*\)$/);
      const known = /known: (.*)\)/.exec(unknown)?.[1]?.split(", ") ?? [];
      for (const option of known) {
        assertMatch(
          await refusalOf(call, { [option]: Symbol("wrong") }),
          new RegExp(`^"${option}" of .* must be `),
        );
      }
      const [first = ""] = known;
      assertMatch(await refusalOf(call, { [`${first}s`]: 1 }), new RegExp(`did you mean "${first}"\\?$`));
    });
  }
  await client.close({ cancel: true });
});
