/** Closing waits for the writes that tasks have left pending, and rejects if one is lost. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import {
  currentTask,
  DistributedError,
  fireAndForget,
  LocalCluster,
  remoteModule,
  workerClient,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import * as fixture from "../support/fixtures/leftover_writes.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";

const { CLIENTS, ROWS, WRITES } = fixture;
const { leaveWrite, leaveIdle, leaveReads } = remoteModule<typeof fixture>(
  import.meta.resolve("../support/fixtures/leftover_writes.ts"),
);

/**
 * A file, and servers that append to it and answer 50 ms later. A PUT request, or one for `/slow`, is never
 * answered.
 */
async function startTarget() {
  const stack = new AsyncDisposableStack();
  const folder = stack.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path, { recursive: true }));
  const path = `${folder}/rows`;
  const pause = () => new Promise((resolve) => setTimeout(resolve, 50));
  const append = (text: string) => pause().then(() => Deno.writeTextFileSync(path, text, { append: true }));
  const stopped = Promise.withResolvers<Response>();
  const web = stack.use(Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    const isSlow = request.method === "PUT" || request.url.endsWith("/slow");
    if (isSlow) return await stopped.promise.then(() => new Response());
    if (request.method === "POST") return await append(await request.text()).then(() => new Response("ok"));
    return new Response(ReadableStream.from(async function* () {
      for (const character of ROWS) yield await pause().then(() => new TextEncoder().encode(character));
    }()));
  }));
  stack.defer(() => stopped.resolve(new Response()));
  const database = stack.use(createServer((socket) => {
    socket.on("error", () => {}).on("data", (row) => append(String(row)).then(() => socket.write("ok")));
    socket.write("hello");
    stack.defer(() => void socket.destroy());
  }));
  await new Promise<void>((resolve) => database.listen(0, "127.0.0.1", resolve));
  const { port } = database.address() as { port: number };
  return {
    target: { path, url: `http://127.0.0.1:${web.addr.port}/`, port },
    /** Returns what was written, and empties the file. */
    take() {
      Deno.writeTextFileSync(path, "", { append: true });
      const text = Deno.readTextFileSync(path);
      Deno.removeSync(path);
      return text;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

async function assertLost(closing: Promise<void>, pattern: RegExp) {
  const error = await assertRejects(() => closing, DistributedError);
  assertEquals(error.code, "UNAWAITED_TASK");
  assertMatch(error.message, pattern);
}

function upload(url: string) {
  void fetch(url, { method: "PUT" });
}

function saveLater(path: string) {
  setTimeout(() => Deno.writeTextFile(path, "saved"), 700);
}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`Client.close waits for the writes that tasks left pending in ${executor}`, async (t) => {
    await using place = await startTarget();
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await cluster.addWorker({ executor, nthreads: 1 });
    await cluster.client.submit(() => {}).result(); // keeps the thread for all programs
    for (const name of Object.keys({ ...WRITES, ...CLIENTS })) {
      await t.step(name, async () => {
        const client = await cluster.connect();
        await client.submit(leaveWrite, name, place.target).result();
        await client.close();
        assertEquals(place.take(), ROWS);
      });
    }

    await t.step(
      "but not for intervals, unref'd or distant timers, idle connections and clients",
      async () => {
        const client = await cluster.connect();
        await client.submit(leaveIdle, place.target).result();
        await client.submit(async () => await (await workerClient()).submit(() => 1).result()).result();
        await client.actor(async () => ({ client: await workerClient() }));
        using log = new LogWatch();
        await client.close();
        assertEquals(log.lines.filter((line) => line.includes("Closing waits")), []);
      },
    );

    await t.step("and rejects for one that fails", async () => {
      const client = await cluster.connect();
      const save = (path: string) => void setTimeout(() => Deno.writeTextFile(`${path}/no/folder`, ""), 50);
      await client.submit(save, place.target.path).result();
      await assertLost(
        client.close(),
        /Deno.writeTextFile of function "save" in task "save-.*" failed: No such/,
      );
    });

    await t.step("and for any other uncaught error of pending work", async () => {
      const client = await cluster.connect();
      const save = (url: string) =>
        ["1"].forEach(async (body) => {
          throw new Error(`refused: ${await (await fetch(url, { method: "POST", body })).text()}`);
        });
      await client.submit(save, place.target.url).result();
      await assertLost(client.close(), /function "save" in task "save-.*" failed: refused: ok/);
      place.take();
    });

    await t.step("but not for that of an attempt that has failed", async () => {
      const client = await cluster.connect();
      const save = (path: string) => {
        if (currentTask().attempt > 1) return;
        setTimeout(() => Deno.writeTextFile(`${path}/no/folder`, ""), 50);
        throw new Error("first attempt");
      };
      await client.with({ retries: 1 }).submit(save, place.target.path).result();
      await client.close();
    });

    await t.step("and for an actor's, also after it was disposed of", async () => {
      const client = await cluster.connect();
      {
        using actor = await client.actor((url: string) => ({
          save(rows: string) {
            void (async () => {
              for (const body of rows) await (await fetch(url, { method: "POST", body })).text();
            })();
          },
        }), place.target.url);
        await actor.save(ROWS);
      }
      await client.close();
      assertEquals(place.take(), ROWS);
    });
  });

  Deno.test(`A worker's ${executor} finish the pending work of a program that has left`, async () => {
    await using place = await startTarget();
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await cluster.addWorker({ executor, nthreads: 1 });
    const { path } = place.target;
    await cluster.client.submit((path: string) => {
      globalThis.addEventListener("unload", () => Deno.writeTextFileSync(`${path}.ended`, ""));
      saveLater(path);
    }, path).result();
    await cluster.client.close({ cancel: true });
    await pollUntil(() => existsSync(`${path}.ended`));
    assertEquals(place.take(), "saved");
  });
}

Deno.test("Closing a local cluster waits for the pending work of awaited and fire-and-forget tasks", async () => {
  await using place = await startTarget();
  const { path } = place.target;
  {
    await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1 });
    const client = await cluster.connectClient();
    await client.submit(saveLater, `${path}.awaited`).result();
    await client.close();
    assertEquals(Deno.readTextFileSync(`${path}.awaited`), "saved");
    fireAndForget((await cluster.connectClient()).submit(saveLater, path));
  }
  assertEquals(place.take(), "saved");
});

Deno.test("Client.close gives up pending work after a limit, and rejects only for a write", async () => {
  await using place = await startTarget();
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1 }); // must not reject
  const [writer, poller] = [await cluster.connectClient(), await cluster.connectClient()];
  const reader = await cluster.connectClient();
  await reader.submit(leaveReads, `${place.target.url}slow`).result();
  await writer.submit(upload, place.target.url).result();
  await poller.submit(function poll() {
    setTimeout(poll, 100);
  }).result();
  using log = new LogWatch();
  await Promise.all([
    assertLost(writer.close(), /fetch of function "upload" in task "upload-.*" had not finished/),
    poller.close(),
    reader.close(),
  ]);
  assert(log.lines.some((line) => /Closing waits for .*a timer of function "poll"/.test(line)));
});

Deno.test("Client.close rejects for a write that ended with its thread or worker, but not with a cancelled task", async () => {
  await using place = await startTarget();
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const worker = await cluster.addWorker({ nthreads: 1 });
  const { url } = place.target;

  const crashing = await cluster.connect();
  await crashing.submit(upload, url).result();
  await crashing.submit(() => Deno.exit(1)).exception();
  await assertLost(crashing.close(), /function "upload" .* was cut off, because its thread ended/);

  const impatient = await cluster.connect();
  await impatient.with({ timeout: 50 }).submit((url: string) => {
    upload(url);
    for (;;);
  }, url).exception();
  await impatient.close();

  await cluster.client.submit(upload, url).result();
  await worker.close();
  await assertLost(cluster.client.close(), /function "upload" .* was cut off, because its worker left/);
});

Deno.test("Client.close waits for slow answers, and rejects only if a connection is still in use", async () => {
  const rows = new Map<string, number>();
  // The first letter of a row says how to answer. The server sends no greeting.
  const delays: Record<string, number> = { s: 1500, e: 700, l: 100 };
  await using stack = new AsyncDisposableStack();
  const server = stack.use(createServer((socket) => {
    stack.defer(() => void socket.destroy());
    socket.on("error", () => {}).on("data", (bytes) => {
      const name = String(bytes);
      const store = () => rows.set(name, (rows.get(name) ?? 0) + 1);
      const delay = name === "last" && rows.has(name) ? undefined : delays[name.charAt(0)];
      if (delay === undefined) return void store();
      const timer = setTimeout(() => (store(), socket.write("ok")), delay);
      stack.defer(() => clearTimeout(timer));
    });
  }));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const insert = async (port: number, row: string, count: number, closes = false) => {
    const socket = (await import("node:net")).connect(port, "127.0.0.1").on("error", () => {});
    await new Promise((resolve) => socket.once("connect", resolve));
    if (closes) return void await new Promise<void>((resolve) => socket.end(row, resolve));
    void (async () => {
      for (let i = 0; i < count; i++) await new Promise((resolve) => socket.once("data", resolve).write(row));
    })();
  };
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const closeAfter = async (row: string, count: number, closes = false) => {
    const client = await cluster.connect();
    await client.submit(insert, port, row, count, closes).result();
    await client.close();
  };
  {
    using log = new LogWatch();
    await closeAfter("closed", 1, true);
    assertEquals(log.lines.filter((line) => line.includes("Closing waits")), []);
  }
  await Promise.all([
    closeAfter("slow", 3),
    closeAfter("published", 1), // never answered
    closeAfter("last", 2), // the second is never answered
    assertLost(closeAfter("endless", Infinity), /a write to a socket of function "insert"/),
  ]);
  assertEquals(["slow", "published", "last"].map((name) => rows.get(name)), [3, 1, 2]);
});

Deno.test("Client.close does not wait for a kept connection that only answers pings", async () => {
  const pongs = Promise.withResolvers<void>();
  await using stack = new AsyncDisposableStack();
  let ping = () => {};
  const server = stack.use(createServer((socket) => {
    stack.defer(() => void socket.destroy());
    ping = () => void socket.write("ping");
    socket.on("error", () => {}).on(
      "data",
      (bytes) => String(bytes) === "pong" ? pongs.resolve() : socket.write("ok"),
    );
  }));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const client = await cluster.connect();
  await client.submit(async (port: number) => {
    const socket = (await import("node:net")).connect(port, "127.0.0.1").on("error", () => {});
    await new Promise((resolve) => socket.once("data", resolve).write("row"));
    socket.on("data", () => socket.write("pong"));
  }, (server.address() as { port: number }).port).result();
  ping();
  await pongs.promise;
  await client.submit(() => {}).result(); // follows the report of pending work, if there is one
  using log = new LogWatch();
  await client.close();
  assertEquals(log.lines.filter((line) => line.includes("Closing waits")), []);
});
