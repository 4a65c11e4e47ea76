/**
 * Benchmarks of task submission: building the graph message from functions and arguments, and handling the
 * scheduler's reports.
 */

import { listen } from "../comm/core/listen.ts";
import { finishAtOnce } from "../tests/support/peers/fake_scheduler.ts";
import { Client } from "./client.ts";

const TASKS = 10_000;

const listener = await listen("inproc://", { onComm: (comm) => void finishAtOnce(comm) });
const client = await Client.connect(listener.contactAddress);
addEventListener("unload", () => void client.close());

const inc = (x: number) => x + 1;
let next = 0;

Deno.bench(`Client.submit: ${TASKS} tasks in a turn, and their release`, async () => {
  const futures = Array.from({ length: TASKS }, () => client.submit(inc, next++));
  await Promise.resolve();
  for (const future of futures) future.release();
});

Deno.bench(`Client.gather: ${TASKS} tasks whose results come along`, async () => {
  const futures = client.map(inc, Array.from({ length: TASKS }, () => next++));
  await client.gather(futures);
  for (const future of futures) future.release();
});
