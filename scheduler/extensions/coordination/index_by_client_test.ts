import { assertEquals } from "@std/assert";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { ALICE, BOB } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { IndexByClient } from "./index_by_client.ts";

Deno.test("IndexByClient separates items by client, including items without a client", () => {
  const items = new IndexByClient<number>();
  for (const [item, client] of [ALICE, BOB, undefined, ALICE, "" as ClientId].entries()) {
    items.add(client, item);
  }
  items.delete(BOB, 1);
  items.delete(BOB, 0);
  assertEquals([ALICE, BOB, undefined].map((client) => items.of(client)), [[0, 3], [], [2]]);
});

Deno.test("IndexByClient stays fast when one client repeatedly adds and deletes items among many others", () => {
  const count = 270_000; // it takes minutes in a Map
  const items = new IndexByClient<number>();
  for (let i = 0; i < count; i++) items.add(`client-${i}` as ClientId, i);
  for (let i = 0; i < count; i++) {
    items.add(ALICE, i);
    items.delete(ALICE, i);
  }
  assertEquals(items.of(ALICE), []);
});

Deno.test("Removing a client does not scan the leases and requests of all other clients", () => {
  const count = 20_000; // takes minutes with such scans
  const fixture = new ExtensionFixture({ validate: false });
  fixture.compute("x");
  fixture.state.validateState = () => {};
  fixture.ask("variable_set", { name: "v", key: "x" });
  fixture.ask("queue_create", { name: "q", maxsize: 0 });
  const clients = Array.from({ length: count }, (_, i) => `client-${i}` as ClientId);
  for (const client of clients) {
    const id = `${client}/id`;
    fixture.handle({ op: "add-client", ask: -1, client });
    for (const name of ["shared", client]) {
      fixture.ask("semaphore_register", { name, max_leases: 1, lease_timeout: 30 });
      fixture.ask("semaphore_acquire", { name, lease_id: id, timeout: null });
    }
    fixture.ask("multi_lock_acquire", { locks: ["m"], id, num_locks: 1, timeout: null });
    fixture.ask("queue_get", { name: "q", batch: false, token: id, timeout: null });
    fixture.ask("variable_get", { name: "v", client, token: id, timeout: null });
  }
  for (const client of clients) fixture.handle({ op: "remove-client", client, closedGracefully: true });
  fixture.send(ALICE, { op: "variable_delete", name: "v" });
  assertEquals(fixture.machine.requests.size, 0);
  assertEquals(fixture.answer("semaphore_value", { name: "shared" }), 0);
  assertEquals(fixture.wanters("x"), [ALICE]);
});
