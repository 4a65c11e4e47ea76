import { assertEquals } from "@std/assert";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { ResendBuffer } from "./resend_buffer.ts";

const HEARTBEAT: ClientStreamMessage = { op: "heartbeat-client" };
const release = (key: string): ClientStreamMessage => ({ op: "client-releases-keys", keys: [key as Key] });
const desire = (number: number): ClientStreamMessage => ({ op: "client-desires-keys", keys: [], number });

function logOf(...messages: ClientStreamMessage[]): ResendBuffer {
  const log = new ResendBuffer();
  log.add(messages);
  return log;
}

Deno.test("ResendBuffer returns the messages after the last acknowledged one, without heartbeats", () => {
  const log = logOf(desire(1), release("a"), HEARTBEAT, desire(2), release("b"));
  assertEquals(log.after(1), [release("a"), desire(2), release("b")]);
  assertEquals(log.after(1), [release("a"), desire(2), release("b")], "the next connection may break, too");
  assertEquals(log.after(2), [release("b")]);
  assertEquals(logOf(desire(1), release("a")).after(0), [desire(1), release("a")]);
});

Deno.test("ResendBuffer keeps a message that may have been received only in part", () => {
  const log = logOf(release("a"), desire(1), desire(2), desire(3));
  log.acknowledge(2);
  assertEquals(log.after(1), [desire(2), desire(3)]);
  log.acknowledge(Infinity);
  assertEquals(log.size, 0);
});

Deno.test("ResendBuffer forgets all that was sent before a heartbeat when that is answered", () => {
  const log = logOf(desire(1), HEARTBEAT, release("a"), HEARTBEAT, release("b"));
  log.answered();
  assertEquals(log.size, 3);
  log.answered();
  log.answered(); // replies to a heartbeat from the broken connection
  assertEquals(log.after(1), [release("b")]);
});
