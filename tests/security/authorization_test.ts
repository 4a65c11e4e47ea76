import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { connect } from "../../comm/core/connect.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import {
  type Authorization,
  CancelledError,
  Client,
  CommAuthError,
  RpcError,
  Scheduler,
  type Security,
  Worker,
} from "../../mod.ts";
import { EndlessTasks, spins } from "../support/worker/endless_tasks.ts";
import { LogWatch } from "../support/logs.ts";
import { TestCa, type TestCertificateOptions, type TestPair } from "../support/pki/pki.ts";
import { RuledPki, RULES } from "../support/pki/authorization_rules.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";

interface Ruled extends AsyncDisposable {
  readonly pki: RuledPki;
  readonly scheduler: Scheduler;
  readonly worker: Worker;
  client(unit: string): Promise<Client>;
}

/** A scheduler and a worker under the rules. */
async function ruledCluster(): Promise<Ruled> {
  const stack = new AsyncDisposableStack();
  const pki = await RuledPki.make();
  const scheduler = stack.use(
    await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      security: await pki.security("schedulers"),
      validate: true,
    }),
  );
  const worker = stack.use(
    await Worker.start(scheduler.address, {
      nthreads: 1,
      security: await pki.security("workers"),
      validate: true,
    }),
  );
  const client = async (unit: string) =>
    stack.use(await Client.connect(scheduler.address, { security: await pki.security(unit) }));
  return { pki, scheduler, worker, client, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** A pool that asks whomever it is told to. */
async function poolOf(security: Security): Promise<ConnectionPool> {
  return new ConnectionPool(
    await loadCommOptions(security, "client"),
  );
}

Deno.test("authorization lets clients with submit rights compute, when rules also identify the worker and the scheduler", async () => {
  await using cluster = await ruledCluster();
  const client = await cluster.client("users");
  const futures = client.map((x: number) => x + 1, [1, 2, 3]);
  assertEquals(await client.gather(futures), [2, 3, 4]);
  const grants = cluster.scheduler.links().map((link) => link.tls?.peer.grant?.role).sort();
  assert(grants.includes("client") && grants.includes("worker"), String(grants));
});

Deno.test("authorization refuses a peer that matches no rule at the TLS handshake, and logs and counts it", async () => {
  await using cluster = await ruledCluster();
  const error = await assertRejects(() => cluster.client("strangers"), CommAuthError);
  assertMatch(error.message, /strangers|refuse/);
  assert((cluster.scheduler.identity().security?.refused.unauthorized ?? 0) > 0);
});

Deno.test("authorization gives an observer read access, and refuses its tasks with the reason", async () => {
  await using cluster = await ruledCluster();
  const client = await cluster.client("watchers");
  assertEquals((await client.schedulerInfo()).nWorkers, 1);
  const future = client.submit((x: number) => x, 1);
  const error = await assertRejects(() => future.result(), CancelledError);
  assertMatch(error.message, /OU=watchers.*a client that may observe/);
  // The connection stays, and others are not disturbed.
  assertEquals((await client.schedulerInfo()).nWorkers, 1);
  assertEquals(await (await cluster.client("users")).submit((x: number) => x, 2).result(), 2);
  assertEquals(cluster.scheduler.identity().security?.refused.operation, 1);
});

/** A link to the scheduler with a certificate of `unit`, whatever the rules say about that. */
async function linkAs(cluster: Ruled, unit: string): Promise<Comm> {
  const security = await cluster.pki.lenient(unit);
  return await connect(cluster.scheduler.address, await loadCommOptions(security, "client"));
}

Deno.test("authorization refuses a worker's certificate that registers as a client or submits", async () => {
  await using cluster = await ruledCluster();
  await using comm = await linkAs(cluster, "workers");
  await comm.write({ op: "register-client", client: "Client-x", versions: {}, reply: false });
  const [start] = await comm.read() as { op: string; error: string }[];
  assertEquals(start?.op, "stream-start");
  assertMatch(start?.error ?? "", /refuses "register-client".*is a worker/);
  assertEquals(await comm.read().catch(() => "closed"), "closed");
});

Deno.test("authorization refuses clients' and schedulers' certificates that register as workers", async () => {
  await using cluster = await ruledCluster();
  for (const unit of ["admins", "schedulers"]) {
    await using comm = await linkAs(cluster, unit);
    await comm.write({ op: "register-worker", address: "tls://127.0.0.1:1", reply: false });
    const reply = await comm.read() as { status: string; message: string };
    assertEquals(reply.status, "error");
    assertMatch(reply.message, /refuses "register-worker"/);
  }
  assertEquals(cluster.scheduler.identity().nWorkers, 1);
});

Deno.test("authorization keeps a worker's certificate from acting as a scheduler, at the connecting end", async () => {
  const pki = await RuledPki.make();
  const impostor = await pki.lenient("workers");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security: impostor });
  const security = await pki.security("users");
  await assertRejects(
    () => Client.connect(scheduler.address, { security }),
    CommAuthError,
    "is a worker, and a scheduler was expected",
  );
  const workers = await pki.security("workers");
  await assertRejects(
    () => Worker.start(scheduler.address, { security: workers, nthreads: 1 }),
    CommAuthError,
    "a scheduler was expected",
  );
  assertEquals(scheduler.identity().nWorkers, 0);
});

Deno.test("authorization keeps a client's certificate from acting as a worker, at every connecting end", async () => {
  const pki = await RuledPki.make();
  const impostor = await pki.lenient("users");
  await using fake = await Scheduler.start({ host: "127.0.0.1", port: 0, security: impostor });
  for (
    const [unit, role] of [["schedulers", "scheduler"], ["workers", "worker"], ["users", "client"]] as const
  ) {
    const commOptions = await loadCommOptions(await pki.security(unit), role);
    await using pool = new ConnectionPool({ ...commOptions, expect: "worker" });
    await assertRejects(
      () => pool.call(fake.address, WORKER_OPERATIONS.get_data, { keys: [], who: null }),
      CommAuthError,
      "a worker was expected",
    );
    assertEquals(commOptions.context?.refusals.unauthorized, 1);
  }
});

Deno.test("authorization lets a worker send shuffle requests only for a task that it runs", async () => {
  await using cluster = await ruledCluster();
  const client = await cluster.client("users");
  await using endless = new EndlessTasks();
  const running = await endless.start(client, spins);
  await using liar = await poolOf(await cluster.pki.lenient("workers", "liar"));
  const ask = async (op: string, request: Readonly<Record<string, unknown>>) => {
    const { remote } = await assertRejects(
      () => liar.call(cluster.scheduler.address, untyped(op), request),
      RpcError,
    );
    return remote.message;
  };
  const output = { id: "s", run_id: 1, key: running.key, worker: "tls://10.0.0.1:1" };
  assertMatch(await ask("shuffle_restrict_task", output), /may not act for the worker/);
  assertMatch(
    await ask("shuffle_barrier", { id: "s", run_id: 1 }),
    /task "shuffle-barrier-s" is not running/,
  );
});

Deno.test("authorization lets a worker act only for itself: it can't retire, unregister or send heartbeats for another", async () => {
  await using cluster = await ruledCluster();
  const { scheduler, worker, pki } = cluster;
  await using other = await poolOf(await pki.lenient("workers", "another"));
  const heartbeat = { executing: {}, metrics: { bandwidth: { total: 1, workers: {}, types: {} } } };
  for (
    const [op, request] of [
      ["retire_workers", { workers: [worker.address], close_workers: true }],
      ["retire_workers", { names: [worker.name] }],
      ["retire_workers", { n: 1 }],
      ["unregister", { address: worker.address }],
      ["heartbeat_worker", { address: worker.address, now: 0, ...heartbeat }],
    ] as const
  ) {
    const asked = other.call(scheduler.address, untyped(op), request);
    const error = await assertRejects(() => asked, RpcError);
    assertEquals(error.remote.name, "PermissionError");
    assertMatch(
      error.remote.message,
      /CN=another.* may not act for the worker ".*", which registered with the certificate ".*CN=workers/,
    );
  }
  assertEquals(scheduler.identity().nWorkers, 1);
  assertEquals(scheduler.identity().security?.refused.operation, 5);
  await using itself = await poolOf(await pki.lenient("workers"));
  const retired = await itself.call(scheduler.address, SCHEDULER_OPERATIONS.retire_workers, {
    workers: [worker.address],
  });
  assertEquals(Object.keys(retired), [worker.address]);
});

Deno.test("authorization hides the errors of other clients' tasks from an observer", async () => {
  await using cluster = await ruledCluster();
  const users = await cluster.client("users");
  const failed = users.submit((secret: string): string => {
    throw new Error(`password is ${secret}`);
  }, "hunter2");
  await assertRejects(() => failed.result(), Error, "hunter2");
  await using comm = await linkAs(cluster, "watchers");
  await comm.write({ op: "register-client", client: "Client-watcher", versions: {}, reply: false });
  await comm.read();
  using log = new LogWatch();
  const refused = log.line(/Refused "report-key" of .*OU=watchers.*a client that may observe/);
  await comm.write([{ op: "report-key", key: failed.key }]);
  assertEquals(typeof await Promise.race([comm.read(), refused]), "string");
  assertEquals(cluster.scheduler.identity().security?.refused.operation, 1);

  for (const [unit, maySee] of [["users", true], ["watchers", false]] as const) {
    await using feed = await linkAs(cluster, unit);
    await feed.write({ op: "feed", setup: { progress: [failed.key] }, reply: false });
    const { status, exception } = await feed.read() as Readonly<Record<string, unknown>>;
    assertEquals([status, decodeError(exception).message.includes("hunter2")], ["error", maySee], unit);
  }
});

Deno.test("authorization hides the console output and errors of other clients' tasks from an observer", async () => {
  await using cluster = await ruledCluster();
  await using pool = await poolOf(await cluster.pki.lenient("watchers"));
  const look = async ({ op, ...fields }: Readonly<Record<string, string>>) =>
    JSON.stringify(await pool.call(cluster.scheduler.address, untyped(String(op)), fields));
  assertEquals(await look({ op: "get_task_stream" }), "[]"); // it begins when it is first asked for
  const users = await cluster.client("users");
  await using lines = await users.consoleLines();
  const prints = users.submit((secret: string) => {
    // deno-lint-ignore no-console
    console.log(`password is ${secret}`);
    throw new Error(`password is ${secret}`);
  }, "hunter2");
  assertMatch((await lines.next()).value?.message.text ?? "", /hunter2/);
  await prints.exception();
  const topics = ["console", "print", "warn", "forwarded-log-record-a"]; // Python's tasks write to all but the first
  for (const topic of topics) await users.topic(topic).log("password is hunter2");
  await using comm = await linkAs(cluster, "watchers");
  await comm.write({ op: "register-client", client: "Client-watcher", versions: {}, reply: false });
  await comm.read();
  using log = new LogWatch();
  const refused = log.line(/Refused "client-desires-keys" of .*OU=watchers.*a client that may observe/);
  await comm.write([{ op: "subscribe-topic", topic: "console" }]);
  await refused;
  assertMatch(JSON.stringify(await comm.read()), /"console".*Not subscribed: .*a client that may observe/);
  await comm.write([{ op: "subscribe-topic", topic: "print" }]);
  assertMatch(JSON.stringify(await comm.read()), /"print".*Not subscribed: .*a client that may observe/);
  const watchers = await cluster.client("watchers");
  const needs = "is a client that may observe, and this needs a client that may";
  await Promise.all(
    [1, 2].map(() => assertRejects(() => watchers.consoleLines(), RpcError, `${needs} submit`)),
  );
  await assertRejects(() => watchers.restart(), RpcError, `${needs} administer`);
  const refusals = () => cluster.scheduler.identity().security?.refused.operation;
  const before = refusals();
  await using news = await watchers.topic("open").subscribe();
  await users.topic("open").log("Not subscribed: an event like others");
  assertEquals((await news.next()).value?.message, "Not subscribed: an event like others");
  assertEquals(refusals(), before);
  const ofTopics = topics.map((topic) => ({ op: "events", topic }));
  for (const request of [{ op: "events" }, ...ofTopics, { op: "get_task_stream" }]) {
    assertEquals((await look(request)).includes("hunter2"), false, JSON.stringify(request));
  }
});

/** Ways in which a CA may tell workers apart, and the name that logs give to the first and second. */
const WORKER_NAMES: readonly (readonly [
  what: string,
  options: (id: number) => TestCertificateOptions,
  name: (id: number) => string,
])[] = [
  [
    "SPIFFE ids and no subject",
    (id) => ({ subject: [], uris: [`spiffe://acme/worker/${id}`] }),
    (id) => `URI:spiffe://acme/worker/${id}`,
  ],
  [
    "SPIFFE ids beside one subject for all",
    (id) => ({ subject: [["O", "SPIRE"]], uris: [`spiffe://acme/worker/${id}`] }),
    (id) => `O=SPIRE (URI:spiffe://acme/worker/${id})`,
  ],
  [
    "DNS names beside one subject with a common name for all",
    (id) => ({
      subject: [["CN", "worker"]],
      uris: ["spiffe://acme/worker/any"],
      dnsNames: ["workers", `pod-${id}`],
    }),
    () => "CN=worker",
  ],
];

for (const [what, options, name] of WORKER_NAMES) {
  Deno.test(`authorization distinguishes workers by ${what}, and treats a renewed certificate as the same worker's`, async () => {
    const ca = await TestCa.make();
    const own = await ca.issue("scheduler", { subject: [], uris: ["spiffe://acme/scheduler"] });
    const [first, second, renewed] = [
      await ca.issue("first", options(1)),
      await ca.issue("second", options(2)),
      await ca.issue("first, renewed", options(1)),
    ];
    const authorization: Authorization = {
      rules: [
        { uri: "spiffe://acme/scheduler", role: "scheduler" },
        { uri: "spiffe://acme/worker/*", role: "worker" },
      ],
    };
    await using scheduler = await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      security: { tlsCaFile: ca.pem, tlsSchedulerCert: own.cert, tlsSchedulerKey: own.key, authorization },
    });
    const of = ({ cert, key }: TestPair) => ({
      tlsCaFile: ca.pem,
      tlsWorkerCert: cert,
      tlsWorkerKey: key,
      tlsClientCert: cert,
      tlsClientKey: key,
    });
    await using worker = await Worker.start(scheduler.address, { nthreads: 1, security: of(first) });
    await using other = await poolOf(of(second));
    const heartbeat = { executing: {}, metrics: { bandwidth: { total: 1, workers: {}, types: {} } } };
    for (
      const [op, request] of [
        ["retire_workers", { workers: [worker.address] }],
        ["unregister", { address: worker.address }],
        ["heartbeat_worker", { address: worker.address, now: 0, ...heartbeat }],
        ["set_resources", { worker: worker.address, resources: { GPU: 0 } }],
      ] as const
    ) {
      const asked = other.call(scheduler.address, untyped(op), request);
      const { remote } = await assertRejects(() => asked, RpcError);
      assertEquals(remote.name, "PermissionError");
      assertStringIncludes(
        remote.message,
        `"${
          name(2)
        }" may not act for the worker "${worker.address}", which registered with the certificate "${
          name(1)
        }"`,
      );
    }
    await using itself = await poolOf(of(renewed));
    const retired = await itself.call(scheduler.address, SCHEDULER_OPERATIONS.retire_workers, {
      workers: [worker.address],
    });
    assertEquals(Object.keys(retired), [worker.address]);
  });
}

Deno.test("authorization lets workers that share one certificate act for each other", async () => {
  const pki = await RuledPki.make();
  const security = async (unit: string) => ({ ...await pki.lenient(unit), authorization: RULES });
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security: await security("schedulers"),
  });
  const shared = await security("workers");
  await using one = await Worker.start(scheduler.address, { nthreads: 1, name: "one", security: shared });
  await using _two = await Worker.start(scheduler.address, { nthreads: 1, name: "two", security: shared });
  await using pool = await poolOf(shared);
  const retired = await pool.call(scheduler.address, SCHEDULER_OPERATIONS.retire_workers, { names: ["one"] });
  assertEquals(Object.keys(retired), [one.address]);
});

Deno.test("authorization refuses large messages from observers", async () => {
  await using cluster = await ruledCluster();
  const large = { op: "identity", n_workers: 0, padding: new Uint8Array(17 * 2 ** 20) };
  await using user = await linkAs(cluster, "users");
  await user.write(large);
  assertEquals((await user.read() as { type: string }).type, "Scheduler");
  await using watcher = await linkAs(cluster, "watchers");
  await assertRejects(() => watcher.write(large), MessageTooLarge);
});

Deno.test("authorization keeps an observer from writing to a topic by registering under the topic's name", async () => {
  await using cluster = await ruledCluster();
  const users = await cluster.client("users");
  await using news = await users.topic("audit").subscribe();
  await using comm = await linkAs(cluster, "watchers");
  await comm.write({ op: "register-client", client: "audit", versions: {}, reply: false });
  await comm.read();
  await users.topic("audit").log("first");
  assertEquals((await news.next()).value?.message, "first");
});

Deno.test("authorization refuses the reconnect of a client that became an observer while disconnected", async () => {
  const pki = await RuledPki.make();
  const security = await pki.security("schedulers");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const commOptions = await loadCommOptions(await pki.lenient("users"), "client");
  const register = async (more: object = {}) => {
    using log = new LogWatch();
    const comm = await connect(scheduler.address, commOptions);
    await comm.write({ op: "register-client", client: "c", versions: {}, reconnect: 30, ...more });
    const [start] = await comm.read() as { readonly error: string; readonly session?: string }[];
    const disconnected = start?.error === "" && log.line(/The connection to client c broke/);
    comm.abort();
    await disconnected;
    return start;
  };
  const session = (await register())?.session;
  assertEquals((await register({ session }))?.error, "");
  const rules = [{ ou: "users", role: "client", access: "observe" } as const, ...RULES.rules];
  await scheduler.reloadSecurity({ ...security, authorization: { rules } });
  assertMatch((await register({ session }))?.error ?? "", /Cannot resume the session of client/);
});

Deno.test("authorization lets a nanny log only that its worker used too much memory", async () => {
  await using cluster = await ruledCluster();
  await using pool = await poolOf(await cluster.pki.lenient("workers"));
  const log = (...topic: string[]) =>
    pool.call(cluster.scheduler.address, SCHEDULER_OPERATIONS.log_event, { topic, msg: 1 });
  await log("worker-restart-memory");
  await assertRejects(
    () => log("worker-restart-memory", "all"),
    RpcError,
    "must send events on their scheduler stream",
  );
});
