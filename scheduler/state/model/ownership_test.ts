import { assertEquals, assertMatch } from "@std/assert";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { taskClientName } from "../../../protocol/messages/types/programs.ts";
import { JobsFixture } from "../../../tests/support/scheduler/jobs_fixture.ts";
import { A } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

function user(identity: string) {
  return { owner: { name: identity, identity }, access: "submit" } as const;
}

function submitPython(fixture: JobsFixture, client: ClientId, key: string, parent: string | null = null) {
  const graph = pythonGraph([[key]], [key], { submittingTask: parent as Key | null });
  fixture.handle({ op: "client-messages", client, messages: [graph as never] });
}

function pending(fixture: JobsFixture, ...jobs: string[]): number[] {
  return jobs.map((job) => fixture.record(job).tasks.pending);
}

Deno.test("SchedulerState ignores a client's parent task if another program has submitted that", () => {
  const fixture = new JobsFixture();
  const [ann, ben] = [fixture.connect("ann", user("ann")), fixture.connect("ben", user("ben"))];
  fixture.submit(ben, ["own-1"]);
  const inner = fixture.connect(`Client-${taskClientName(ben)}-1`, {
    ...user("tasks"),
    task: "load-1" as Key,
  });
  fixture.submit(ann, ["load-1"]);
  fixture.submit(inner, ["part-1"]);
  assertEquals(pending(fixture, "ann", "ben"), [1, 2]);
});

Deno.test("SchedulerState takes the parent of a Python graph only from its owner or an administrator", () => {
  const fixture = new JobsFixture();
  submitPython(fixture, fixture.connect("ann", user("ann")), "parent-1");
  submitPython(fixture, fixture.connect("ben", user("ben")), "part-1", "parent-1");
  assertEquals(pending(fixture, "ann", "ben"), [1, 1]);
  submitPython(
    fixture,
    fixture.connect("worker", { ...user("worker"), access: "administer" }),
    "part-2",
    "parent-1",
  );
  assertEquals(pending(fixture, "ann", "ben"), [2, 1]);
  const read = (identity: string) =>
    fixture.askItself({ op: "get_runspec", key: "parent-1" as Key, caller: { identity, access: "submit" } });
  assertMatch(String(read("ben")), /^PermissionError/);
  assertEquals(read("ann"), fixture.machine.tasks.get("parent-1" as Key)?.runSpec);
});

Deno.test("SchedulerState gives what a worker prints to the user who owns all of its tasks", () => {
  const fixture = new JobsFixture();
  for (const name of ["ann", "ben"]) {
    fixture.submit(fixture.connect(name, user(name)), [`load-${name}`]);
    fixture.handle({
      op: "worker-messages",
      worker: A,
      messages: [{ op: "log-event", topic: ["print"], msg: name }],
    });
  }
  const read = (identity: string, access: "submit" | "administer" = "submit") =>
    (fixture.askItself({ op: "events", topic: "print", caller: { identity, access } }) as unknown[][])
      .map(([, text]) => text);
  assertEquals([read("ann"), read("ben"), read("root", "administer")], [["ann"], [], ["ann", "ben"]]);
});
