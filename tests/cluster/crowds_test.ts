/** Calls, values and listeners in numbers at which quadratic work would stall a program. */

import { assertEquals, assertThrows } from "@std/assert";
import { delayed, MessageTooLarge } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const inc = (x: number) => x + 1;

interface Link<T> {
  readonly value: T;
  readonly at: Date;
  readonly next: Link<T> | undefined;
}

function linkedList<T>(length: number, value: T): Link<T> | undefined {
  let next: Link<T> | undefined;
  for (let i = 0; i < length; i++) next = { value, at: new Date(i), next };
  return next;
}

Deno.test("compute and gather take a long linked list with a task in each link", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const futures: unknown = cluster.client.compute<unknown>(linkedList(50_000, delayed(inc)(1)));
  let sum = 0;
  let link = await cluster.client.gather(futures) as Link<number> | undefined;
  for (; link !== undefined; link = link.next) sum += link.value;
  assertEquals(sum, 100_000);
});

Deno.test("submit refuses a long linked list of Futures before their paths fill the memory", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const list = linkedList(10_000, cluster.client.submit(inc, 1));
  assertThrows(() => cluster.client.submit((_: unknown) => 0, list), MessageTooLarge, "nested too deeply");
});
