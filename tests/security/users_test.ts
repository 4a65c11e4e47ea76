/** Users with `submit` access are kept apart: their jobs, cancellations, output, errors and inputs. */

// deno-lint-ignore-file no-console
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { jobText } from "../../cli/commands/job_text.ts";
import { connect } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import {
  Client,
  fireAndForget,
  type Future,
  Scheduler,
  type Security,
  Worker,
  workerClient,
} from "../../mod.ts";
import { SCHEDULER_OPERATIONS as OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Operation } from "../../protocol/messages/types/operation_table.ts";
import { Folder } from "../support/files/files.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { httpsRequest } from "../support/tls/https_request.ts";

const pki = await RuledPki.make();
const tasks = await pki.pair("users", "tasks");
const SECURITY = {
  scheduler: await pki.security("schedulers"),
  worker: { ...await pki.security("workers"), tlsClientCert: tasks.cert, tlsClientKey: tasks.key },
  admin: await pki.security("admins"),
  ann: await pki.security("users", "ann"),
  bob: await pki.security("users", "bob"),
  watcher: await pki.security("watchers"),
} satisfies Record<string, Security>;
type User = keyof typeof SECURITY;

/** Returns all text in a reply, also that in serialized values. */
function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return new TextDecoder().decode(value);
  return typeof value === "object" && value !== null
    ? Object.values(value).map(textOf).join(" ")
    : String(value);
}

async function start(stack: AsyncDisposableStack, more: { journal?: string } = {}) {
  const options = {
    host: "127.0.0.1",
    security: SECURITY.scheduler,
    dashboardAddress: "127.0.0.1:0",
    ...more,
  };
  let scheduler = await Scheduler.start({ ...options, port: 0 });
  stack.defer(() => scheduler.close());
  const { address } = scheduler;
  stack.use(await Worker.start(address, { nthreads: 2, security: SECURITY.worker }));
  const open = async (user: User) => await connect(address, await loadCommOptions(SECURITY[user], "client"));
  return {
    client: async (user: User, name: string = user) =>
      stack.use(await Client.connect(address, { security: SECURITY[user], name })),
    async ask<Reply>(user: User, operation: Operation<unknown, Reply>, fields: object): Promise<Reply> {
      await using comm = await open(user);
      return await call(comm, operation, fields as never);
    },
    get: (user: User, path: string) =>
      httpsRequest(Number(scheduler.identity().services["dashboard"]), SECURITY[user], path),
    async restart() {
      await scheduler.close();
      scheduler = await Scheduler.start({ ...options, port: Number(new URL(address).port) });
    },
  };
}

Deno.test("Scheduler lets a client join a job only with the ticket of one of its tasks", async () => {
  await using stack = new AsyncDisposableStack();
  const { client, ask } = await start(stack);
  const ann = await client("ann");
  const parent = ann.with({ key: "parent" }).submit(async () => {
    await using inner = await workerClient();
    const error = await inner.submit(() => JSON.parse("{")).exception();
    return [await inner.submit(() => 42).result(), error?.name];
  });
  assertEquals(await parent.result(), [42, "SyntaxError"]);
  const { tasks } = await ask("ann", OPERATIONS.get_job, { job: "ann" });
  assertEquals([tasks.done, tasks.failed], [2, 1]);

  await assertRejects(() => client("bob", `of(${ann.id})`), Error, "lacks the ticket");
  const register = async (fields: object) =>
    (await ask("bob", OPERATIONS["register-client"], { versions: {}, ...fields }))[0].error ?? "";
  assertMatch(await register({ client: "Client-bob", task: "parent" }), /lacks the ticket/);
  const guessed = { client: `Client-of(${ann.id})-1`, ticket: `${ann.id}#${"0".repeat(32)}` };
  assertMatch(await register(guessed), /lacks the ticket/);
  assertMatch(await register({ client: "x".repeat(1000) }), /too long/);
  await ann.close();
  assertMatch(await register({ client: ann.id }), /belongs to a job of another user/);
});

Deno.test("workerClient joins its job from Client.run, and after a restart of the scheduler", async () => {
  using folder = new Folder();
  await using stack = new AsyncDisposableStack();
  const { client, ask, restart } = await start(stack, { journal: `${folder.path}/journal` });
  const admin = await client("admin");
  const ran = await admin.run(async () => (await workerClient()).submit(() => 1).result());
  assertEquals(Object.values(ran), [1]);
  const ann = await client("ann");
  const parent = ann.submit(async () => {
    const first = await workerClient();
    await first.event("started").set();
    await first.event("restarted").wait();
    return await (await workerClient()).submit(() => 42).result();
  });
  await ann.event("started").wait();
  await restart();
  await ann.event("restarted").set();
  assertEquals(await parent.result(), 42);
  assertEquals((await ask("ann", OPERATIONS.get_job, { job: "ann" })).tasks.done, 2);
});

Deno.test("Client.cancel with force reaches the clients of the same user, and all for an administrator", async () => {
  await using stack = new AsyncDisposableStack();
  const { client, ask } = await start(stack);
  const clients = await Promise.all((["ann", "ann", "bob", "admin"] as const).map((user) => client(user)));
  const [ann, annAgain, bob, admin] = clients as [Client, Client, Client, Client];
  const submit = (by: Client, key: string, value = 1) =>
    by.with({ key, resources: { absent: 1 } }).submit((x: number) => x, value);
  const arrived = (by: Client) => by.submit(() => 0).result();
  const isKnown = async (key: string) =>
    (await ask("admin", OPERATIONS.explain, { keys: [key] }))[0]?.state !== null;

  const [own, kept] = [submit(ann, "report"), submit(ann, "kept")];
  fireAndForget(kept);
  await arrived(ann);
  kept.release();
  await arrived(ann);
  // One call is refused because its key is taken, and the other shares Ann's task.
  const others = [submit(bob, "report", 2), submit(bob, "kept")];
  await arrived(bob);
  await bob.cancel(others, { force: true });
  await arrived(ann);
  assertEquals([own.status, await isKnown("kept")], ["pending", true]);

  const shared = submit(bob, "report");
  await arrived(bob);
  await annAgain.cancel([submit(annAgain, "report"), submit(annAgain, "kept")], { force: true });
  await Promise.all([arrived(ann), arrived(bob)]);
  assertEquals([own.status, shared.status], ["cancelled", "pending"]);
  await admin.cancel([submit(admin, "report"), submit(admin, "kept")], { force: true });
  await arrived(bob);
  assertEquals([shared.status, await isKnown("kept")], ["cancelled", false]);
});

Deno.test("Scheduler shows a job's output, errors and inputs only to its owner and administrators", async (t) => {
  await using stack = new AsyncDisposableStack();
  const { client, ask, get } = await start(stack);
  const [ann, bob, admin] = await Promise.all([client("ann"), client("bob"), client("admin")]);
  await ask("admin", OPERATIONS.get_task_stream_index, {});
  const [ofAnn, ofBob, ofAdmin] = await Promise.all([ann, bob, admin].map((one) => one.consoleLines()));
  const fail = (text: string) => {
    console.log(text);
    throw new Error(text);
  };
  const failed = ann.with({ key: "bad" }).submit(fail, "private");
  await failed.exception();
  await bob.submit(() => console.log("public")).result();

  await t.step("console lines", async () => {
    const first = async (lines: typeof ofAnn) => {
      for await (const { message } of lines ?? []) return message.text;
      throw new Error("There is no line");
    };
    assertEquals(await Promise.all([ofAnn, ofBob, ofAdmin].map(first)), ["private", "public", "private"]);
  });

  const rpc = (operation: Operation, fields: object) => (user: User) => ask(user, operation, fields);
  const page = (path: string) => (user: User) => get(user, path);
  const views = (paths: string[]) => paths.map((path) => [path, page(path)] as const);
  const check = async (readers: (readonly [string, (user: User) => Promise<unknown>])[]) => {
    for (const [name, read] of readers) {
      await t.step(name, async () => {
        const sees = async (user: User) => textOf(await read(user).catch(String)).includes("private");
        const users = ["ann", "admin", "bob", "watcher"] as const;
        assertEquals(await Promise.all(users.map(sees)), [true, true, false, false]);
      });
    }
  };
  await ann.variable("shared").set(failed);
  const taken = async (user: User) => {
    await (await ann.queue("shared")).put(failed);
    return await ask(user, OPERATIONS.queue_get, { name: "shared", batch: 1, timeout: null });
  };
  await check([
    ["variable_get", rpc(OPERATIONS.variable_get, { name: "shared", client: "none", timeout: null })],
    ["queue_get", taken],
    ["get_job", rpc(OPERATIONS.get_job, { job: "ann" })],
    ["get_job_output", rpc(OPERATIONS.get_job_output, { job: "ann", from: 0, timeout: 0 })],
    ["explain_failure", rpc(OPERATIONS.explain_failure, { key: "bad" })],
    ["get_call", rpc(OPERATIONS.get_call, { key: "bad", to_run: false })],
    ["get_task_stream", rpc(OPERATIONS.get_task_stream, {})],
    ["events of a topic", rpc(OPERATIONS.events, { topic: "console" })],
    ["events", rpc(OPERATIONS.events, { topic: null })],
    ["dashboard", rpc(OPERATIONS.dashboard, { target: "/dashboard/error.json?key=bad" })],
    ...views(
      ["job.json?job=ann", "output.json?job=ann", "tasks.json", "error.json?key=bad", "input.json?key=bad"]
        .map((view) => `/dashboard/${view}`),
    ),
    ...views(["/info/task/bad.html", "/info/main/exceptions.html"]),
  ]);

  await t.step("dask job show says who may read an error", async () => {
    const text = jobText(await ask("bob", OPERATIONS.get_job, { job: "ann" }), 0);
    assertMatch(text, /only the job's owner and administrators may read/);
  });

  await t.step("what a client logs in a topic of task output", async () => {
    await ann.topic("warn").log("private");
    const count = async (one: Client) => (await one.topic("warn").events()).length;
    assertEquals(await Promise.all([ann, admin, bob].map(count)), [1, 1, 0]);
  });

  await t.step("the inputs of a subtask, which nobody may replay", async () => {
    await ann.submit(async () => {
      const inner = await workerClient();
      const subtask = inner.with({ key: "subtask" }).submit((text: string) => JSON.parse(text), "{");
      await subtask.exception();
      await inner.variable("subtask").set(subtask);
    }).result();
    for (const one of [ann, admin]) {
      assertEquals(await one.inputsOf("subtask"), ["{"]);
      await assertRejects(() => one.replay("subtask"), Error, "another certificate");
    }
    await assertRejects(() => bob.inputsOf("subtask"), Error, "belongs to another user");
    await ann.variable("subtask").delete();
  });

  await t.step("a shared Future, its dependents, and an equal call", async () => {
    const theirs = await bob.variable("shared").get() as typeof failed;
    for (const future of [theirs, bob.submit((x: unknown) => x, theirs)]) {
      assertMatch((await future.exception())?.message ?? "", /belongs to another user/);
    }
    await assertRejects(() => bob.inputsOf(theirs), Error, "belongs to another user");
    const calls = [ann, bob].map((one) => one.with({ pure: true }).submit(fail, "equal"));
    for (const future of calls) assertEquals((await future.exception())?.message, "equal");
    await bob.cancel([theirs]);
    await admin.cancel([await admin.variable("shared").get() as typeof failed], { force: true });
  });

  await Promise.all([ann.close(), bob.close()]);
  // Only the job's record has the error now.
  assert((await ask("admin", OPERATIONS.explain_failure, { key: "bad" })) === null);
  await check(views(["/dashboard/error.json?key=bad", "/dashboard/tasks.json?state=failed"]));
});

Deno.test("Scheduler retries or moves a task only for its owner and administrators", async (t) => {
  using folder = new Folder();
  await using stack = new AsyncDisposableStack();
  const { client, ask } = await start(stack);
  const [ann, annAgain, bob, admin] = await Promise.all(
    [client("ann"), client("ann", "again"), client("bob"), client("admin")],
  );
  const path = folder.file("runs", "");
  const fail = (path: string) => {
    Deno.writeTextFileSync(path, "x", { append: true });
    throw new Error("private");
  };
  const runs = () => Deno.readTextFileSync(path).length;
  const failed = ann.with({ key: "mail" }).submit(fail, path);
  await failed.exception();
  await ann.variable("shared").set(failed);
  const shared = async (by: Client) => {
    const future = await by.variable("shared").get() as typeof failed;
    await future.exception();
    return future;
  };

  await t.step("another user, also through a dependent or the same key", async () => {
    const theirs = await shared(bob);
    const dependent = bob.submit((x: unknown) => x, theirs);
    await dependent.exception();
    for (const future of [theirs, dependent]) {
      await assertRejects(() => future.retry(), Error, 'task "mail" belongs to another user');
      assertMatch((await future.exception())?.message ?? "", /may read its error/);
    }
    const forged = {
      keys: ["mail"],
      client: `Client-of(${ann.id})-1`,
      ticket: `${ann.id}#${"0".repeat(32)}`,
    };
    for (const fields of [forged, { keys: ["mail"], client: ann.id }]) {
      await assertRejects(() => ask("bob", OPERATIONS.retry, fields), Error, "belongs to another user");
    }
    const other = await client("bob", "other");
    const equal = other.with({ key: "mail" }).submit(fail, path);
    await equal.exception();
    await assertRejects(() => equal.retry(), Error, "belongs to another user");
    assertEquals(runs(), 1);
  });

  await t.step("another client of the owner, and an administrator", async () => {
    for (const [by, expected] of [[annAgain, 2], [admin, 3]] as const) {
      const future = await shared(by);
      await future.retry();
      await future.exception();
      assertEquals(runs(), expected);
    }
  });

  await t.step("each user who has submitted a pure call", async () => {
    for (const by of [ann, bob]) {
      const future = stack.use(by.with({ pure: true }).submit(fail, path));
      await future.exception();
      await future.retry();
      await future.exception();
    }
    assertEquals(runs(), 6);
  });

  await t.step("a task, for its own user only", async () => {
    const retry = async () => {
      await using inner = await workerClient();
      const future = await inner.variable("shared").get() as Future<unknown>;
      await future.exception();
      await future.retry();
      return (await future.exception())?.message;
    };
    assertEquals(await ann.submit(retry).result(), "private");
    await assertRejects(() => bob.submit(retry).result(), Error, "belongs to another user");
    assertEquals(runs(), 7);
  });

  await t.step("set_restrictions", async () => {
    const waiting = [ann, bob].map((by) => by.with({ workers: ["absent"] }).submit(() => 0));
    stack.defer(async () => void await Promise.all(waiting.map((future) => future.cancel())));
    await Promise.all([ann, bob].map((by) => by.submit(() => 0).result()));
    const move = (user: User, futures: typeof waiting) =>
      ask(user, OPERATIONS.set_restrictions, {
        worker: Object.fromEntries(futures.map(({ key }) => [key, ["elsewhere"]])),
      });
    await assertRejects(() => move("bob", waiting.toReversed()), Error, "belongs to another user");
    await move("ann", waiting.slice(0, 1));
    await move("admin", waiting);
  });
});
