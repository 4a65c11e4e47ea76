import { assertEquals, assertRejects } from "@std/assert";
import { DistributedError, Scheduler, Worker } from "../../mod.ts";

/** Takes two ports that follow each other. */
function takePorts(): { readonly first: number } & Disposable {
  for (;;) {
    const one = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const first = one.addr.port;
    try {
      const other = Deno.listen({ hostname: "127.0.0.1", port: first + 1 });
      const close = () => [one, other].forEach((listener) => listener.close());
      return { first, [Symbol.dispose]: close };
    } catch {
      one.close(); // the next port is in use, or there is none
    }
  }
}

Deno.test("Worker.start names the whole range if all of its ports are in use", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  using taken = takePorts();
  const { first } = taken;
  const error = await assertRejects(
    () => Worker.start(scheduler.address, { host: "127.0.0.1", port: [first, first + 1] }),
    Deno.errors.AddrInUse,
    `Cannot listen on "tcp://127.0.0.1:${first}", nor on the next ports up to ${first + 1}`,
  );
  assertEquals(error instanceof DistributedError && error.code, "EADDRINUSE");
});
