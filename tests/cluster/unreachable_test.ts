/** Workers that the scheduler is connected to, and that others can't reach or don't trust. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { Client, Config, type Future, Scheduler, type Security, TaskError, Worker } from "../../mod.ts";
import { freePort } from "../support/network/free_port.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";
import { LogWatch } from "../support/logs.ts";
import { TestCa } from "../support/pki/pki.ts";

const config = new Config();
/** For schedulers that are outside of the workers' network. */
const trusting = config.with({ "distributed.scheduler.verify-contact-address": false }, "a test");
/** For dials that must fail: they take as long. */
const impatient = config.with({ "distributed.comm.timeouts.connect": "5s" }, "a test");
/** Turns the relay off. */
const refusing = (settings: Config) =>
  settings.with({ "distributed.scheduler.blocked-handlers": ["relay"] }, "a test");
/** Where nobody listens. */
const NOWHERE = "tls://127.0.0.1:9";

function start(security: Security, settings: Config): Promise<Scheduler> {
  return Scheduler.start({ host: "127.0.0.1", port: 0, validate: true, security, config: settings });
}

/** Too large to ride along with reports. */
const large = (fill: number) => new Uint8Array(5000).fill(fill);
const first = (bytes: Uint8Array) => bytes[0] ?? -1;

/** Resolves when the task is done, without its result. */
async function isDone(client: Client, future: Future<unknown>): Promise<void> {
  while (future.status === "pending") await client.whoHas([future]);
}

Deno.test("Without the relay, an unreachable worker is refused, with the reason and advice", async () => {
  const security = await (await TestCa.make()).security();
  await using scheduler = await start(security, refusing(impatient));
  const worker = {
    security,
    config,
    nthreads: 1,
    listenAddress: "tls://127.0.0.1:0",
    contactAddress: NOWHERE,
  };
  const { message } = await assertRejects(() => Worker.start(scheduler.address, worker), Error);
  assertMatch(
    message,
    /^Cannot register with "tls:.*": this scheduler can't reach the worker at its contact address "tls:\/\/127\.0\.0\.1:9"/,
  );
  assertMatch(message, /firewall.*--worker-port/);
  assertMatch(message, /--contact-address.*"distributed\.scheduler\.verify-contact-address" to false$/);
  assertEquals(scheduler.identity().nWorkers, 0);
});

Deno.test("Without the relay, a worker is refused if a different worker answers at its address", async () => {
  const security = await (await TestCa.make()).security();
  await using scheduler = await start(security, refusing(config));
  const worker = { security, config, nthreads: 1 };
  await using other = await Worker.start(scheduler.address, { ...worker, name: "other" });
  await using proxy = new TcpProxy(other.address);
  const contactAddress = proxy.address;
  const stranger = { ...worker, listenAddress: "tls://127.0.0.1:0", contactAddress };
  const { message } = await assertRejects(() => Worker.start(scheduler.address, stranger), Error);
  assertMatch(message, /another worker answers there, "other"/);
});

Deno.test("Results on an unreachable worker are computed elsewhere, or the error says why they can't be", async () => {
  using log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const security = await (await TestCa.make()).security();
  const scheduler = stack.use(await start(security, trusting));
  const lonely = { security, config, nthreads: 1, name: "lonely", listenAddress: "tls://127.0.0.1:0" };
  stack.use(await Worker.start(scheduler.address, { ...lonely, contactAddress: NOWHERE }));
  const good = stack.use(
    await Worker.start(scheduler.address, { security, config: impatient, nthreads: 1, name: "good" }),
  );
  const client = stack.use(await Client.connect(scheduler.address, { security, config }));
  const onGood = client.with({ workers: ["good"] });
  const free = client.with({ workers: ["lonely"], allowOtherWorkers: true }).submit(large, 7);
  await isDone(client, free);
  assertEquals(await onGood.submit(first, free).result(), 7);
  assertEquals(await client.whoHas([free]), { [free.key]: [good.address] });
  const pinned = client.with({ workers: ["lonely"] }).submit(large, 8);
  const error = await assertRejects(() => onGood.submit(first, pinned).result());
  assertInstanceOf(error, TaskError);
  assert(error.message.includes(`its input "${pinned.key}" is on worker ${NOWHERE}`), error.message);
  assertMatch(error.message, /can't be fetched from there: worker \S+ can't reach worker tls:\S+:9:/);
  await log.line(
    /WARNING - Results of worker tls:\/\/127\.0\.0\.1:9 can't be fetched: worker \S+ can't reach/,
  );
  assertEquals(await client.retireWorkers({ workers: [NOWHERE] }), []);
  await log.line(
    /Tried retiring worker tls:\/\/127\.0\.0\.1:9, but 1 tasks .* \(worker \S+ can't reach worker/,
  );
});

/** Starts a worker behind a proxy and runs `before`. Then starts another worker, and closes the proxy. */
async function behindProxy<T>(
  stack: AsyncDisposableStack,
  settings: Config,
  before: (client: Client) => Promise<T>,
): Promise<{ client: Client; address: string; made: T }> {
  const security = await (await TestCa.make()).security();
  const scheduler = stack.use(await start(security, settings));
  const listenAddress = `tls://127.0.0.1:${freePort()}`;
  const proxy = stack.use(new TcpProxy(listenAddress));
  const { address } = proxy;
  const far = { listenAddress, contactAddress: address };
  stack.use(await Worker.start(scheduler.address, { security, config, nthreads: 1, ...far }));
  const client = stack.use(await Client.connect(scheduler.address, { security, config }));
  const made = await before(client);
  const good = { security, config: impatient, nthreads: 1, name: "good" };
  stack.use(await Worker.start(scheduler.address, good));
  await proxy.close();
  return { client, address, made };
}

Deno.test("Scattered values on a worker that becomes unreachable are not lost, and task errors name that worker", async () => {
  await using stack = new AsyncDisposableStack();
  const scatter = (client: Client) => client.scatter(large(3));
  const { client, address, made } = await behindProxy(stack, trusting, scatter);
  const far = client.with({ workers: ["good"] }).submit(first, made);
  const { message } = await assertRejects(() => far.result(), Error);
  assert(message.includes(`its input "${made.key}" is on worker ${address}`), message);
  const near = client.with({ pure: false }).submit(first, made);
  assertEquals(await near.result(), 3, "it runs where the value is");
});

Deno.test("A client gets a recomputed result if the original can no longer be fetched", async () => {
  await using stack = new AsyncDisposableStack();
  const { address, made: [result, value] } = await behindProxy(stack, impatient, async (client) => {
    const result = client.submit(large, 5);
    await isDone(client, result);
    return [result, await client.scatter(large(6))] as const;
  });
  assertEquals(first(await result.result()), 5);
  const { message } = await assertRejects(() => value.result(), Error);
  assert(message.includes(`the scheduler says that "${address}" holds it, but neither`), message);
});

Deno.test("Workers that refuse each other's certificates still compute results, or the error says why not", async () => {
  using log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const [ours, theirs] = [await TestCa.make("ours"), await TestCa.make("theirs")];
  const both = { ...await ours.security(), tlsCaFile: ours.pem + theirs.pem };
  const { cert, key } = await theirs.issue("stranger");
  const scheduler = stack.use(await start(both, config));
  const strict = { security: { ...both, tlsCaFile: ours.pem }, config, nthreads: 1, name: "strict" };
  const stranger = { security: { ...both, tlsWorkerCert: cert, tlsWorkerKey: key }, config, nthreads: 1 };
  const a = stack.use(await Worker.start(scheduler.address, strict));
  const b = stack.use(await Worker.start(scheduler.address, { ...stranger, name: "stranger" }));
  const client = stack.use(await Client.connect(scheduler.address, { security: both, config }));
  const onA = client.with({ workers: ["strict"] });
  const onB = client.with({ workers: ["stranger"] });
  const pinned = onB.submit(large, 1);
  const { message } = await assertRejects(() => onA.submit(first, pinned).result(), Error);
  assert(message.includes(`worker ${a.address} refuses worker ${b.address}'s certificate: `), message);
  const free = client.with({ workers: ["stranger"], allowOtherWorkers: true }).submit(large, 2);
  await isDone(client, free);
  assertEquals(await onA.submit(first, free).result(), 2);
  const other = await assertRejects(() => onB.submit(first, onA.submit(large, 3)).result(), Error);
  assertMatch(other.message, /refuse/);
  const tries = log.lines.filter((line) => /Cannot get .* results from/.test(line));
  assert(tries.length <= 4, tries.join("\n"));
});
