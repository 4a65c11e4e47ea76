import { assertEquals } from "@std/assert";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { taskClientName } from "../../../protocol/messages/types/programs.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("ProgramNotices tells a worker once of a program whose tasks it gets, and when that has left", () => {
  const fixture = new SchedulerFixture();
  fixture.showsPrograms = true;
  const notices = (lines: string[]) => lines.filter((line) => line.includes(" program-"));
  const leave = (client: ClientId) => (fixture.state.removeClient(client, fixture.now++), fixture.flush());
  fixture.addWorker(A, 4);
  fixture.addWorker(B, 4);
  const first = fixture.client(ALICE, updateGraph([["x"], ["y"], ["z", ["x", "y"]]], { workers: [A] }));
  assertEquals(notices(first), [`${A} program-joined ${ALICE}`]);
  fixture.client(ALICE, { op: "fire-and-forget", keys: keys("z") });

  const inner = `Client-${taskClientName(ALICE)}-1` as ClientId;
  fixture.state.addClient(inner, fixture.now++);
  assertEquals(notices(fixture.client(inner, updateGraph([["sub"]], { workers: [A] }))), []);
  assertEquals(notices(leave(inner)), []);
  assertEquals(notices(leave(ALICE)), [`${A} program-left ${ALICE}`]);
  assertEquals(notices([...fixture.finish("x"), ...fixture.finish("y")]), []);
  assertEquals(fixture.stateOf("z"), "processing");
});
