/**
 * Benchmarks the state machine's cost per task, without a driver.
 *
 * Measured with Deno 2.9.6 on a shared machine with two cores, in batches of 32: the whole life of a trivial
 * task, from `compute-task` to `free-keys`, takes 1 µs. It takes 4 µs if the task has three dependencies that
 * peers hold.
 */

import { computeTasks, live } from "../../tests/support/worker/worker_lives.ts";

const trivial = computeTasks(0);
const dependent = computeTasks(3);

Deno.bench("WorkerState: life of 1000 tasks without dependencies", () => live(trivial));
Deno.bench("WorkerState: life of 1000 tasks with 3 dependencies each on 3 peers", () => live(dependent));
