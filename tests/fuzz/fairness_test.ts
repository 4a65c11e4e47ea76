import { assert, assertEquals } from "@std/assert";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { testOperations } from "../support/network/test_operations.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import type { Security } from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { Server } from "../../comm/rpc/server.ts";
import { handleStream } from "../../comm/rpc/handle_stream.ts";
import { TestCa } from "../support/pki/pki.ts";

/** Milliseconds of work for each batch of the flood. */
const WORK_MS = 1;
const QUESTIONS = 31;

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`A Server over ${scheme} answers others while a peer never stops sending`, async () => {
    const security = scheme === "tls" ? await (await TestCa.make()).security() : undefined;
    let batches = 0;
    const flooded = Promise.withResolvers<void>();
    await using server = new Server({
      name: "Server",
      operations: testOperations(
        {
          count: () => batches,
          flood: async (_request, comm) => {
            await handleStream(comm, () => {
              const start = performance.now();
              while (performance.now() - start < WORK_MS);
              if (++batches === 100) flooded.resolve();
            });
          },
        },
        { flood: { answer: "stream" } },
      ),
    });
    const listener = await server.listen(
      `${scheme}://127.0.0.1:0`,
      await loadCommOptions(security, "scheduler"),
    );
    const address = listener.contactAddress;
    const flooder = new Worker(new URL("../support/fuzz/flooder.ts", import.meta.url), { type: "module" });
    try {
      flooder.postMessage({ address, security });
      await flooded.promise;
      await using honest = await connect(address, await loadCommOptions(security, "client"));
      const between: number[] = [];
      for (let last = batches; between.length < QUESTIONS; last = batches) {
        assertEquals(typeof await call(honest, untyped("count"), {}), "number");
        between.push(batches - last);
      }
      // Sixty turns of the event loop pass if nobody sees to it: a thousand batches.
      const [median = NaN] = between.sort((a, b) => a - b).slice(QUESTIONS >> 1);
      assert(median < 150, `${between.join(", ")} batches were handled before each answer`);
    } finally {
      flooder.terminate();
    }
  });
}

Deno.test("A Server answers a peer's cheap requests between another peer's expensive requests", async () => {
  const ca = await TestCa.make();
  const [own, greedy, modest] = [await ca.security(), await ca.security(), await ca.security()];
  let answered = 0;
  await using server = new Server({
    name: "Server",
    operations: testOperations({
      expensive: () => {
        const start = performance.now();
        while (performance.now() - start < 20);
        answered++;
      },
      cheap: () => answered,
    }),
  });
  const listener = await server.listen("tls://127.0.0.1:0", await loadCommOptions(own, "scheduler"));
  const open = async (security: Security) =>
    await connect(listener.contactAddress, await loadCommOptions(security, "client"));
  await using links = new AsyncDisposableStack();
  const honest = links.use(await open(modest));
  const crowd: Comm[] = [];
  while (crowd.length < 20) crowd.push(links.use(await open(greedy)));
  let isOver = false;
  const flood = Promise.all(crowd.map(async (comm) => {
    while (!isOver) await call(comm, untyped("expensive"), {});
  }));
  const between: number[] = [];
  for (let i = 0; i < 5; i++) {
    const before = answered;
    between.push(await call(honest, untyped("cheap"), {}) as number - before);
  }
  isOver = true;
  await flood;
  assert(Math.max(...between) <= 4, `${between.join(", ")} expensive questions came before the cheap one`);
});
