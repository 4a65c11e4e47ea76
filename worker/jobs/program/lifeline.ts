/**
 * Ends the process of a job, with its children, when its worker closes the lifeline or dies, or at the memory
 * limit. That is done by a thread, because the program may block its own.
 */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { type Invitation, LOOPBACK } from "./channel.ts";

/** Starts the thread, and waits until it has the permissions that it needs. It keeps no process alive. */
export async function holdLifeline(invitation: Invitation): Promise<void> {
  const thread = new Worker(`(${watch})(${JSON.stringify(invitation)}, "${LOOPBACK}")`, { eval: true });
  await once(thread, "online");
  thread.unref();
}

/** The thread's main function. It is sent as source, so it may use only its arguments and globals. */
async function watch({ port, tokens, memoryBytes }: Invitation, hostname: string): Promise<void> {
  const encoder = new TextEncoder();
  const end = () => {
    // The worker has made this process the leader of a group. It can have children only with this permission.
    const hasGroup = Deno.build.os !== "windows" &&
      Deno.permissions.querySync({ name: "run" }).state === "granted";
    process.kill(hasGroup ? 0 : Deno.pid, "SIGKILL");
  };
  setInterval(() => {
    if (memoryBytes === 0 || Deno.memoryUsage().rss <= memoryBytes) return;
    const limit = `${Math.round(memoryBytes / 2 ** 20)} MiB`;
    Deno.stderr.writeSync(
      encoder.encode(`The program has exceeded its worker's --memory-limit of ${limit}\n`),
    );
    end();
  }, 100);
  try {
    const connection = await Deno.connect({ hostname, port });
    await connection.write(encoder.encode(tokens.lifeline));
    await connection.read(new Uint8Array(1));
  } finally {
    end();
  }
}
