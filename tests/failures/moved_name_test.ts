/** A scheduler whose host name resolves to another machine while its workers and clients are connected. */

import { assert, assertEquals } from "@std/assert";
import { Client, Scheduler, Worker, workerClient } from "../../mod.ts";

const NAME = "scheduler.invalid";

/** Has plain links to {@linkcode NAME} go to a port of this machine. */
class Name implements Disposable {
  readonly #connect = Deno.connect;

  constructor(public port: number) {
    const connect = (to: Deno.ConnectOptions) =>
      this.#connect(to.hostname === NAME ? { ...to, hostname: "127.0.0.1", port: this.port } : to);
    Object.assign(Deno, { connect });
  }

  [Symbol.dispose](): void {
    Object.assign(Deno, { connect: this.#connect });
  }
}

Deno.test("Clients, workers and tasks stay with their scheduler when its host name resolves to another scheduler", async () => {
  const options = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await using ours = await Scheduler.start(options);
  await using other = await Scheduler.start(options);
  const portOf = ({ address }: Scheduler) => Number(new URL(address).port);
  using name = new Name(portOf(ours));
  const address = `tcp://${NAME}:${name.port}`;
  await using worker = await Worker.start(address, { nthreads: 1 });
  await using client = await Client.connect(address);
  name.port = portOf(other);
  assertEquals(Object.keys((await client.schedulerInfo()).workers), [worker.address]);
  const ofTask = client.submit(async () =>
    Object.keys((await (await workerClient()).schedulerInfo()).workers)
  );
  assertEquals(await ofTask.result(), [worker.address]);
  assertEquals(other.links(), []);
  await using _next = await Client.connect(address);
  assert(other.links().length > 0, "a new client follows the name");
});
