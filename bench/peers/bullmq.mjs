// Measures BullMQ: `bullmq.mjs PORT`, with Redis at that port and workers beside it.
import { Queue, QueueEvents } from "bullmq";
import { measure } from "./measure.mjs";

const connection = { host: "127.0.0.1", port: Number(process.argv[2]) };
const queue = new Queue("tasks", { connection });
// From the first event on: "ready" comes before it listens, and the end of the first job could be missed.
const events = new QueueEvents("tasks", { connection, lastEventId: "0" });
await events.waitUntilReady();
const options = { removeOnComplete: 50_000 }; // it asks for jobs that have ended
await measure(
  async (x) => await (await queue.add("inc", x, options)).waitUntilFinished(events),
  async (xs) => {
    const jobs = await queue.addBulk(xs.map((data) => ({ name: "inc", data, opts: options })));
    return await Promise.all(jobs.map((job) => job.waitUntilFinished(events)));
  },
);
process.exit();
