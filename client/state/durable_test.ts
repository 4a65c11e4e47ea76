/** `ClientState` with a scheduler that has a journal. */

import { assertEquals } from "@std/assert";
import type { Address, ClientId, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { ClientState } from "./client_state.ts";
import type { ClientEffects } from "./effects.ts";
import type { KeyState } from "./key_state.ts";
import type { ClientStimulus, FunctionBody } from "./stimulus.ts";

const INC: FunctionBody = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };
const WORKER = "tls://127.0.0.1:1" as Address;

class JournaledClient {
  readonly state = new ClientState({
    client: "client" as ClientId,
    heartbeat: 5,
    now: 0,
    validate: true,
    mayResume: true,
    isJournaled: true,
  });

  do(...stimuli: ClientStimulus[]): ClientEffects {
    return this.state.handle(stimuli, 0);
  }

  /** Submits a task in a message of its own. */
  submit(key: string): KeyState {
    const row = [key as Key, new Uint8Array([0x90]), []] as const;
    return this.do({ op: "submit", fn: INC, row, annotations: {} }, { op: "flush" }).wanted as KeyState;
  }

  /**
   * Reconnects to a scheduler that knows the messages up to `acked`. Returns the numbers of the resent ones.
   */
  reconnect(acked: number): unknown[] {
    this.do({ op: "interrupt", keeps: true, reason: "it broke" });
    const { messages } = this.do({ op: "resume", acked }, { op: "flush" });
    return messages.map((message) => "number" in message ? message.number : message.op);
  }
}

function afterThreeMessages(): JournaledClient {
  const client = new JournaledClient();
  for (const key of ["a", "b", "c"]) client.submit(key);
  client.do({ op: "heard", number: 3 });
  return client;
}

Deno.test("ClientState sends handled but uncommitted messages again after each restart", () => {
  const client = afterThreeMessages();
  client.do({ op: "durable", number: 1 });
  assertEquals(client.reconnect(3), []); // only the connection broke
  assertEquals(client.reconnect(1), [2, 3]);
  assertEquals(client.reconnect(1), [2, 3]);
  assertEquals(client.reconnect(2), [3]);
});

Deno.test("ClientState counts a message as answered, and drops it, only when it is committed", () => {
  const client = afterThreeMessages();
  assertEquals(client.do().answered, 0);
  assertEquals(client.do({ op: "durable", number: 2 }).answered, 2);
  assertEquals(client.reconnect(0), [3]);
});

Deno.test("ClientState ends the waits for a failed commit, but keeps its messages", () => {
  const client = afterThreeMessages();
  assertEquals(client.do({ op: "durable", number: 3, failure: "full" }).answered, 3);
  assertEquals(client.state.commitFailure, "full");
  assertEquals(client.reconnect(0), [1, 2, 3]);
  client.do({ op: "heard", number: 3 }, { op: "durable", number: 3 });
  assertEquals(client.state.commitFailure, undefined);
});

Deno.test("ClientState makes a finished task pending again if the restart has lost its submission", () => {
  const client = new JournaledClient();
  const tasks = [client.submit("kept"), client.submit("lost")];
  client.do({ op: "heard", number: 2 });
  for (const { key } of tasks) client.do({ op: "key-in-memory", key, workers: [WORKER] });
  client.reconnect(1);
  client.do({ op: "still-wanted", status: "finished", keys: ["kept" as Key] }, { op: "resumed" });
  assertEquals(tasks.map(({ status }) => status), ["finished", "pending"]);
});

/** Returns a client with the tasks `saved`, `unsaved` and `pending`, while the commits of epoch 1 fail. */
function whileCommitsFail(isRead: boolean) {
  const client = new JournaledClient();
  const tasks = ["saved", "unsaved", "pending"].map((key) => client.submit(key));
  client.do({ op: "heard", number: 3 }, { op: "durable", number: 3 });
  client.do({ op: "key-in-memory", key: "saved" as Key, workers: [WORKER] });
  client.do({ op: "uncommitted", key: "unsaved" as Key, epoch: 1 });
  client.do({ op: "key-in-memory", key: "unsaved" as Key, workers: [WORKER], result: new Uint8Array([1]) });
  const keyRefs = tasks.slice(0, isRead ? 2 : 1);
  client.do({ op: "begin-read", keyRefs }, { op: "end-read", keyRefs, isRead: true });
  const statusesIn = (epoch: number) => {
    client.reconnect(3);
    client.do({ op: "durable", number: 3, epoch });
    return tasks.map(({ status }) => status);
  };
  return { client, statusesIn };
}

Deno.test("ClientState cancels what could contradict an uncommitted result that the program has read", () => {
  const { statusesIn } = whileCommitsFail(true);
  assertEquals(statusesIn(1), ["finished", "finished", "pending"]); // only the connection broke
  assertEquals(statusesIn(2), ["finished", "cancelled", "cancelled"]);
});

Deno.test("ClientState only drops an uncommitted result that the program has not read", () => {
  assertEquals(whileCommitsFail(false).statusesIn(2), ["finished", "pending", "pending"]);
});

Deno.test("ClientState keeps its results across a restart once a commit has succeeded", () => {
  const { client, statusesIn } = whileCommitsFail(true);
  client.do({ op: "durable", number: 3 });
  assertEquals(statusesIn(2), ["finished", "finished", "pending"]);
});
