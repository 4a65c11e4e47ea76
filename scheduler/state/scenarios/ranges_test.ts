/** Tasks that take a range of the parts of their inputs. */

import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { parseScatter, parseUpdateWorkerData } from "../../../protocol/messages/requests/data_transfer.ts";
import { parseUpdateData } from "../../../protocol/messages/types/update_data.ts";
import { serializeValue } from "../../../protocol/values/serialize.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { rangeKey, rangeName } from "../../../protocol/messages/types/part_ranges.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  pythonGraph,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { levelOf } from "../features/stealing/stealing_costs.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

const MB = 1e6;

/** Returns a scheduler whose workers have 100 MB, and hold `a` and `b` with parts of these sizes. */
function cluster(a: number[], b: number[]): SchedulerFixture {
  const fixture = new SchedulerFixture();
  for (const [key, address, sizes] of [["a", A, a], ["b", B, b]] as const) {
    const worker = {
      address,
      name: address,
      status: "running",
      nthreads: 1,
      memory_limit: 100 * MB,
    } as const;
    fixture.state.addWorker(worker, fixture.now);
    fixture.client(ALICE, updateGraph([[key, [], "make"]], { workers: [address] }));
    const finished = taskFinished(key, taskOf(fixture, key).runId, sizes.reduce((x, y) => x + y), 1);
    fixture.worker(address, {
      ...finished as TaskFinished,
      checksum: 1,
      parts: sizes.map((size) => [1, size, size]),
    });
  }
  return fixture;
}

function taskOf({ state }: SchedulerFixture, key: string): TaskState {
  return state.tasks.get(key as Key) as TaskState;
}

/** Submits a task that takes one part of `a` and `b`, or all of them. Returns its worker or state. */
function consume(
  fixture: SchedulerFixture,
  key: string,
  part?: number,
  workers?: Address[],
): Address | string {
  const graph = updateGraph([[key, ["a", "b"]]], workers && { workers });
  const step = part === undefined ? [] : [rangeName([part, part + 1])];
  const groups = graph.groups.map((group) => ({
    ...group,
    tasks: group.tasks.map(([key, args, references]) =>
      [key, args, references.map((reference) => [...reference, ...step] as const)] as const
    ),
  }));
  fixture.client(ALICE, { ...graph, groups });
  return taskOf(fixture, key).processingOn?.address ?? fixture.stateOf(key);
}

Deno.test("A task goes to the worker that has most of its range, not most of the whole results", () => {
  const placed = (part?: number) => consume(cluster([40 * MB, 1 * MB], [1 * MB, 20 * MB]), "use", part);
  assertEquals([placed(), placed(0), placed(1)], [A, A, B]);
});

Deno.test("Only its range must fit into the memory of a task's worker", () => {
  const placed = (part?: number) => consume(cluster([30 * MB, 200 * MB], [20 * MB, 200 * MB]), "use", part);
  assertEquals([placed(), placed(0), placed(1)], ["erred", A, "erred"]);
});

Deno.test("A worker's bytes to fetch are those of its tasks' ranges, and end with them", () => {
  const fixture = cluster([40 * MB, 40 * MB, 1], [1000, 2000, 40 * MB]);
  assertEquals(consume(fixture, "first", 0), A);
  const ws = fixture.state.machine.workers.get(A) as WorkerState;
  assertEquals(ws.networkBytes, 1000);
  assertEquals([consume(fixture, "second", 1, [A]), ws.networkBytes], [A, 3000]);
  fixture.finish("first");
  assertEquals([ws.networkBytes, ws.fetchedBytes, taskOf(fixture, "b").whoHas.size], [2000, 1000, 1]);
});

Deno.test("Stealing a task costs only its range", () => {
  const fixture = cluster([1, 40 * MB], [1, 40 * MB]);
  const level = (key: string, part?: number) => {
    consume(fixture, key, part);
    return levelOf(fixture.state.machine, taskOf(fixture, key));
  };
  assertEquals([level("small", 0), level("large", 1) > 1], [1, true]);
});

Deno.test("No task or scattered value gets the key under which workers keep a range", () => {
  const key = rangeKey("a" as Key, [0, 1]);
  const graphs = [
    updateGraph([[key]]),
    updateGraph([[key], ["dependent", [key]]]),
    pythonGraph([[key], ["dependent", [key]]], ["dependent"]),
  ];
  for (const graph of graphs) {
    const fixture = cluster([MB], [MB]);
    fixture.state.handleClientMessage(ALICE, graph as never, fixture.now);
    assertMatch(fixture.flush().join(), /^alice cancelled-keys .* is reserved/);
    assertEquals([...fixture.state.tasks.keys()].sort(), ["a", "b"]);
  }
  const scattered = {
    client: ALICE,
    data: { [key]: serializeValue(1) },
    who_has: { [key]: [A] },
    nbytes: { [key]: 1 },
  };
  for (const parse of [parseScatter, parseUpdateWorkerData, parseUpdateData]) {
    assertThrows(() => parse(scattered), Error, "is reserved");
  }
});
