/**
 * Builds the dashboard's dependency graph: of tasks, or of task groups if there are too many tasks to draw.
 */

import type { TaskGraph } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskGroup } from "../../state/model/records/task_group.ts";
import { State, stateName } from "../../state/model/records/task_state.ts";

/** Maximum number of edges in the graph. A drawing with more edges would be unreadable. */
const EDGES_MAX = 20_000;
/** Maximum number of task groups in the graph. */
const GROUPS_MAX = 500;

/** The states of tasks that still have to run or finish. A released task may never have run. */
const PENDING: readonly State[] = [State.PROCESSING, State.QUEUED, State.NO_WORKER, State.WAITING];

/** A group is shown in the first of these states that any of its tasks is in. */
const STATE_PRECEDENCE: readonly State[] = [State.ERRED, ...PENDING, State.MEMORY];

/** Returns the graph of tasks, or of task groups if there are more than `items` tasks. */
export function taskGraph(m: SchedulerMachine, items: number): TaskGraph {
  return m.tasks.size <= items ? graphOfTasks(m) : graphOfGroups(m);
}

function graphOfTasks(m: SchedulerMachine): TaskGraph {
  const tasks = [...m.tasks.values()];
  return {
    nodes: "tasks",
    total: tasks.length,
    nodeCount: tasks.length,
    keys: tasks.map(({ key }) => keyText(key)),
    names: tasks.map(({ group }) => group.label),
    states: tasks.map((ts) => ts.stateName),
    counts: tasks.map(() => 1),
    pending: tasks.map(({ state }) => Number(PENDING.includes(state))),
    edges: edges(tasks, ({ dependencies }) => dependencies),
  };
}

function graphOfGroups(m: SchedulerMachine): TaskGraph {
  const groups = [...m.groups.values().take(GROUPS_MAX)];
  return {
    nodes: "groups",
    total: m.tasks.size,
    nodeCount: m.groups.size,
    keys: groups.map(({ groupName }) => groupName),
    names: groups.map(({ label }) => label),
    states: groups.map(stateOf),
    counts: groups.map(({ taskCount }) => taskCount),
    pending: groups.map(({ counts }) =>
      PENDING.reduce((sum: number, state) => sum + (counts[state] ?? 0), 0)
    ),
    edges: edges(groups, ({ dependencies }) => dependencies),
  };
}

function stateOf({ counts }: TaskGroup): string {
  return stateName(STATE_PRECEDENCE.find((state) => (counts[state] ?? 0) > 0) ?? State.RELEASED);
}

function edges<Node>(nodes: readonly Node[], needs: (node: Node) => Iterable<Node>): [number, number][] {
  const numbers = new Map(nodes.map((node, i) => [node, i]));
  const found: [number, number][] = [];
  for (const [node, i] of numbers) {
    for (const other of needs(node)) {
      const from = numbers.get(other);
      if (from !== undefined && from !== i) found.push([from, i]);
      if (found.length === EDGES_MAX) return found;
    }
  }
  return found;
}
