import { assertEquals, assertMatch } from "@std/assert";
import type { Comm, HandshakeInfo } from "../core/comm.ts";
import type { CommClosed } from "../core/errors.ts";
import { VERSION } from "../../internal/versions.ts";
import { NotAskedError } from "../core/tcp_probe.ts";
import { systemPlatform } from "../core/injected_dependencies.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { LivenessMonitor, type WatchedConnection } from "./liveness.ts";

const PEER = "tcp://10.0.0.1:8786" as Address;
const never = new Promise<never>(() => {});

/** A fake comm with the fields that the monitor reads. */
class FakeComm {
  readonly peerAddress: Address = PEER;
  receivedBytes = 0;
  sentBytes = 0;
  queuedBytes = 0;
  closed = false;
  readonly peerInfo: HandshakeInfo;

  constructor(javascript: HandshakeInfo["javascript"]) {
    this.peerInfo = { compression: null, python: [], "pickle-protocol": 5, ...javascript && { javascript } };
  }

  abort(): void {
    this.closed = true;
  }

  as(): Comm {
    return this as unknown as Comm;
  }
}

/** A monitor with a fake clock and a fake network. */
class Fixture {
  readonly gone: string[] = [];
  /** How far a probe of the peer gets. */
  reach: "nobody" | "machine" | "process" = "nobody";
  asked = 0;
  /** Number of probes sent to the machine of a peer without a listening port. */
  machineAsked = 0;
  /** Number of machine probes that are pending. */
  machineWaits = 0;
  /** Whether this machine can't open connections. */
  isOutOfSockets = false;
  /** Resolves when a reachable process answers the probe. */
  answer: Promise<unknown> = Promise.resolve();
  readonly monitor: LivenessMonitor;
  #step: (() => void) | undefined;

  constructor() {
    const clock = {
      ...systemPlatform.clock,
      every: (milliseconds: number, callback: () => void) => {
        assertEquals(milliseconds, 1000);
        this.#step = callback;
        return () => this.#step = undefined;
      },
    };
    const probePort = () => {
      this.asked++;
      return this.reach === "nobody" ? never : Promise.resolve();
    };
    const probeMachine = async (_: Address, signal: AbortSignal) => {
      this.machineAsked++;
      if (this.isOutOfSockets) throw new NotAskedError("no sockets");
      if (this.reach !== "nobody") return;
      this.machineWaits++;
      await orAborted(never, signal).finally(() => this.machineWaits--);
    };
    this.monitor = new LivenessMonitor({
      silenceTimeout: 10_000,
      platform: { ...systemPlatform, clock, network: { ...systemPlatform.network, probePort, probeMachine } },
      connect: () => this.reach === "process" ? this.answer.then(() => new FakeComm(undefined).as()) : never,
    });
  }

  /** Whether the monitor's timer is running. */
  get isWatching(): boolean {
    return this.#step !== undefined;
  }

  watch(comm: FakeComm, connection: Partial<WatchedConnection> = {}): () => void {
    return this.monitor.watch({
      comm: comm.as(),
      address: PEER,
      timeoutFactor: () => 3,
      onGone: (reason: CommClosed) => {
        this.gone.push(reason.message);
        comm.abort();
      },
      ...connection,
    });
  }

  async pass(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      this.#step?.();
      await new Promise((resolve) => setTimeout(resolve, 0)); // let the probes settle
    }
  }
}

const OTHER_LOOP = { protocol: 1, version: VERSION, loop: "other", silence: 10_000 } as const;

Deno.test("LivenessMonitor drops a silent peer within the timeout if new connections to it fail", async () => {
  const fixture = new Fixture();
  const comm = new FakeComm(OTHER_LOOP);
  fixture.watch(comm);
  await fixture.pass(8);
  comm.receivedBytes++; // a heartbeat
  await fixture.pass(9);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertEquals(fixture.gone, [
    `No heartbeat from "${PEER}" for 9 s, and new connections to it fail (distributed.comm.timeouts.tcp)`,
  ]);
  assertEquals(fixture.isWatching, false);
});

Deno.test("LivenessMonitor drops all connections to a dead peer at once", async () => {
  const fixture = new Fixture();
  fixture.watch(new FakeComm(OTHER_LOOP));
  await fixture.pass(4);
  fixture.watch(new FakeComm(OTHER_LOOP));
  fixture.watch(new FakeComm(OTHER_LOOP), { address: "tcp://10.0.0.2:1" as Address });
  await fixture.pass(5);
  assertEquals(fixture.gone.length, 2);
});

Deno.test("LivenessMonitor keeps waiting for a stopped peer whose listen backlog fills up", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  fixture.watch(new FakeComm(OTHER_LOOP));
  await fixture.pass(9);
  fixture.reach = "nobody";
  fixture.watch(new FakeComm(OTHER_LOOP)); // a later request, whose first probe already fails
  await fixture.pass(17);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertMatch(fixture.gone[0] ?? "", /for 27 s/);
});

Deno.test("LivenessMonitor tolerates a busy peer for a multiple of the timeout", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  fixture.watch(new FakeComm(OTHER_LOOP));
  fixture.watch(new FakeComm(OTHER_LOOP), { timeoutFactor: () => Infinity });
  await fixture.pass(26);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertEquals(fixture.gone.length, 1);
  assertMatch(fixture.gone[0] ?? "", /for 27 s, though its machine accepts connections/);
  await fixture.pass(100);
  assertEquals(fixture.gone.length, 1);
  fixture.reach = "nobody"; // now it vanishes
  await fixture.pass(17);
  assertEquals(fixture.gone.length, 2);
});

Deno.test("LivenessMonitor gives no extra time to a peer that shares its event loop", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  const connection = { address: undefined, timeoutFactor: () => Infinity };
  fixture.watch(new FakeComm({ protocol: 1, version: VERSION, loop: EVENT_LOOP }), connection);
  fixture.watch(new FakeComm(OTHER_LOOP), connection);
  fixture.watch(new FakeComm(undefined), connection);
  await fixture.pass(50);
  assertEquals(fixture.gone.length, 1);
  assertEquals(fixture.asked, 0);
});

Deno.test("LivenessMonitor drops a peer without a listening port when its machine stops answering probes", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  const comm = new FakeComm(undefined);
  fixture.watch(comm, { address: undefined, timeoutFactor: () => Infinity });
  await fixture.pass(50); // it is busy
  assertEquals(fixture.gone, []);
  comm.receivedBytes++;
  await fixture.pass(1);
  fixture.reach = "nobody";
  await fixture.pass(8);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertEquals(fixture.gone, [
    `No heartbeat from "${PEER}" for 9 s, and its machine does not answer (distributed.comm.timeouts.tcp)`,
  ]);
  await fixture.monitor.close();
});

Deno.test("LivenessMonitor drops a peer within the timeout that vanishes right after its machine answered", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  fixture.watch(new FakeComm(undefined), { address: undefined, timeoutFactor: () => Infinity });
  await fixture.pass(0);
  await new Promise((resolve) => setTimeout(resolve, 0)); // it has answered
  fixture.reach = "nobody";
  await fixture.pass(9);
  assertEquals(fixture.gone.length, 1);
  await fixture.monitor.close();
});

Deno.test("LivenessMonitor assumes that a peer is alive while it cannot be probed", async () => {
  const fixture = new Fixture();
  fixture.reach = "machine";
  fixture.watch(new FakeComm(undefined), { address: undefined, timeoutFactor: () => Infinity });
  await fixture.pass(1);
  fixture.isOutOfSockets = true;
  await fixture.pass(50);
  assertEquals(fixture.gone, []);
});

Deno.test("LivenessMonitor tolerates a machine that never answered probes, because a firewall may block them", async () => {
  const fixture = new Fixture();
  fixture.watch(new FakeComm(undefined), { address: undefined, timeoutFactor: () => Infinity });
  await fixture.pass(50);
  assertEquals([fixture.gone, fixture.machineAsked, fixture.machineWaits], [[], 1, 0]);
  await fixture.monitor.close();
});

Deno.test("LivenessMonitor stops probing a machine after a while, and when the connection closes", async () => {
  const fixture = new Fixture();
  const comm = new FakeComm(undefined);
  const connection = { address: undefined, timeoutFactor: () => Infinity };
  fixture.watch(comm, connection);
  for (let i = 0; i < 9; i++) {
    assertEquals(fixture.machineWaits, 1);
    comm.receivedBytes++;
    await fixture.pass(1);
  }
  assertEquals(fixture.machineWaits, 0);
  const unwatch = fixture.watch(new FakeComm(undefined), connection);
  assertEquals(fixture.machineWaits, 1);
  unwatch();
  await fixture.pass(1);
  assertEquals(fixture.machineWaits, 0);
  await fixture.monitor.close();
});

Deno.test("LivenessMonitor drops a connection without heartbeats if its peer answers on a new one", async () => {
  const fixture = new Fixture();
  fixture.reach = "process";
  fixture.watch(new FakeComm(OTHER_LOOP));
  fixture.watch(new FakeComm(OTHER_LOOP), { isRegular: () => false });
  // This peer's heartbeats are less frequent.
  fixture.watch(new FakeComm({ protocol: 1, version: VERSION, silence: 60_000 }));
  fixture.watch(new FakeComm(undefined)); // Python peers send no heartbeats
  await fixture.pass(50);
  assertEquals(fixture.gone, [
    `No heartbeat from "${PEER}" for 9 s, though it answers on new connections (distributed.comm.timeouts.tcp)`,
  ]);
});

Deno.test("LivenessMonitor gives a peer that has just stopped being busy time to send a heartbeat", async () => {
  const fixture = new Fixture();
  fixture.reach = "process";
  const free = Promise.withResolvers<void>();
  fixture.answer = free.promise;
  fixture.watch(new FakeComm(OTHER_LOOP));
  await fixture.pass(8);
  free.resolve();
  await fixture.pass(9);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertEquals(fixture.gone.length, 1);
});

Deno.test("LivenessMonitor waits for as long again as an outage lasted", async () => {
  const fixture = new Fixture();
  fixture.reach = "process";
  const back = Promise.withResolvers<void>();
  fixture.answer = back.promise;
  fixture.watch(new FakeComm(OTHER_LOOP));
  await fixture.pass(5);
  back.resolve(); // noticed after the next step
  await fixture.pass(8);
  assertEquals(fixture.gone, []);
  await fixture.pass(1);
  assertEquals(fixture.gone.length, 1);
});

Deno.test("LivenessMonitor counts progress of queued data as liveness, but not other writes", async () => {
  const fixture = new Fixture();
  const [uploading, chatting] = [new FakeComm(OTHER_LOOP), new FakeComm(OTHER_LOOP)];
  uploading.queuedBytes = 1e9;
  fixture.watch(uploading);
  fixture.watch(chatting);
  for (let i = 0; i < 30; i++) {
    uploading.sentBytes++;
    chatting.sentBytes++;
    await fixture.pass(1);
  }
  assertEquals([uploading.closed, chatting.closed], [false, true]);
});

Deno.test("LivenessMonitor does not count a message that was just written as progress", async () => {
  const fixture = new Fixture();
  const comm = new FakeComm(OTHER_LOOP);
  fixture.watch(comm);
  await fixture.pass(5);
  comm.queuedBytes = 46; // a heartbeat, on its way to the machine's own buffer
  await fixture.pass(1);
  comm.queuedBytes = 0;
  comm.sentBytes += 46;
  await fixture.pass(4);
  assertEquals(fixture.gone.length, 1);
});

Deno.test("LivenessMonitor counts silence only while data from the peer is expected", async () => {
  const fixture = new Fixture();
  let isAwaited = false;
  fixture.watch(new FakeComm(OTHER_LOOP), { isAwaited: () => isAwaited });
  await fixture.pass(30);
  isAwaited = true;
  await fixture.pass(8);
  assertEquals(fixture.gone.length, 0);
  isAwaited = false;
  await fixture.pass(1);
  isAwaited = true;
  await fixture.pass(8);
  assertEquals(fixture.gone.length, 0);
  await fixture.pass(1);
  assertEquals(fixture.gone.length, 1);
});

Deno.test("LivenessMonitor has a timer only while it watches", async () => {
  const fixture = new Fixture();
  assertEquals(fixture.isWatching, false);
  const unwatch = fixture.watch(new FakeComm(OTHER_LOOP));
  assertEquals(fixture.isWatching, true);
  unwatch();
  assertEquals(fixture.isWatching, false);
  const comm = new FakeComm(OTHER_LOOP);
  fixture.watch(comm);
  comm.closed = true;
  await fixture.pass(1);
  assertEquals([fixture.isWatching, fixture.gone], [false, []]);
  fixture.watch(new FakeComm(OTHER_LOOP));
  await fixture.monitor.close();
  assertEquals(fixture.isWatching, false);
});

Deno.test("LivenessMonitor.beatMs suits the end with the shorter timeout", () => {
  const { monitor } = new Fixture();
  const beat = (silence: number | undefined) =>
    monitor.beatMs(new FakeComm({ protocol: 1, version: VERSION, ...silence && { silence } }).as());
  assertEquals([beat(undefined), beat(60_000), beat(600)].map(Math.round), [1667, 1667, 100]);
});

Deno.test("LivenessMonitor probes an idle connection twice per timeout, so that firewalls keep it", async () => {
  const fixture = new Fixture();
  let probes = 0;
  const comm = Object.assign(new FakeComm(OTHER_LOOP), { sendKeepAliveProbe: () => void probes++ });
  fixture.watch(comm, { isAwaited: () => false });
  await fixture.pass(30);
  assertEquals([probes, fixture.asked, fixture.gone], [6, 0, []]);
  for (let i = 0; i < 10; i++) { // a connection in use needs no probes
    comm.receivedBytes++;
    await fixture.pass(1);
  }
  assertEquals(probes, 6);
  await fixture.monitor.close();
});
