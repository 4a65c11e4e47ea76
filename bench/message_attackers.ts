/**
 * The attacker process of `message_attacks.ts`, which sends malicious messages. Its argument is a
 * {@linkcode MessageAttack} as JSON; it prints the number of attempts.
 */

import { connect as connectTcp } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { encodeFrames } from "../protocol/framing/frames.ts";
import { encodeMessage } from "../protocol/framing/message.ts";
import { encodeMsgpack } from "../protocol/msgpack/msgpack.ts";
import { loadTlsContext, type TlsContext } from "../security/live/tls_context.ts";
import { flat } from "../tests/support/fuzz/corpus.ts";
import { PYTHON_HANDSHAKE, RawPeer } from "../tests/support/network/links.ts";
import type { RawMessage } from "../protocol/messages/types/field_validators.ts";
import { fromTagged, loadVectors } from "../tests/support/protocol/vectors.ts";

/** What to attack, and how. */
export interface MessageAttack {
  /** Name of the attack. */
  readonly name: string;
  /** Address of the scheduler. */
  readonly scheduler: string;
  /** Address of a worker. */
  readonly worker: string;
  /**
   * The scheduler's HTTP ports: that of the dashboard, which needs a certificate, and that of the health
   * probes.
   */
  readonly ports: readonly number[];
  /** Folder with `ca.pem`, and a certificate and key for each kind of peer. */
  readonly folder: string;
  /** Duration of the attack in seconds. */
  readonly seconds: number;
}

/** Number of peers that attack at once. */
const PEERS = 4;
/** Number of feeds that one read-only client subscribes to. */
const FEEDS = 200;
/** Number of clients that register and stay connected. */
const CLIENTS = 500;
const GRAPH_TASKS = 300_000;
const MIB = 2 ** 20;

const attack = JSON.parse(Deno.args[0] ?? "{}") as MessageAttack;
const until = performance.now() + attack.seconds * 1000;
let attempts = 0;

function contextOf(unit: string): Promise<TlsContext> {
  const file = (name: string) => `${attack.folder}/${name}`;
  return loadTlsContext({
    tlsCaFile: file("ca.pem"),
    tlsClientCert: file(`${unit}.pem`),
    tlsClientKey: file(`${unit}.key`),
  }, "client");
}

function greet(context: TlsContext): Promise<RawPeer> {
  return RawPeer.greet(attack.scheduler, PYTHON_HANDSHAKE, context);
}

/** Sends the same message repeatedly, and reconnects if the connection is dropped. */
async function repeat(unit: string, wire: Uint8Array, links = PEERS): Promise<void> {
  const context = await contextOf(unit);
  await Promise.all(Array.from({ length: links }, async () => {
    while (performance.now() < until) {
      try {
        using peer = await greet(context);
        do {
          attempts++;
          await peer.send(wire);
        } while (await peer.read() !== undefined && performance.now() < until);
      } catch {
        // Dropped in the middle of a message.
      }
    }
  }));
}

function wireOf(message: unknown): Uint8Array {
  return flat(encodeFrames(encodeMessage(message)));
}

/** Opens many feeds that report the number of tasks without a pause. */
async function feeds(): Promise<void> {
  const context = await contextOf("watchers");
  const { id: _, description: __, ...message } = loadVectors("feeds").find(({ id }) => id === "counts") ?? {};
  await Promise.all(Array.from({ length: FEEDS }, async () => {
    using peer = await greet(context);
    await peer.write({ ...fromTagged(message, { floats: false }) as RawMessage, interval: 0 });
    while (performance.now() < until && await peer.read() !== undefined) attempts++;
  }));
}

/** Subscribes repeatedly to the joining and leaving of workers. */
async function arrivals(): Promise<void> {
  const context = await contextOf("watchers");
  await Promise.all(Array.from({ length: 40 }, async () => {
    while (performance.now() < until) {
      attempts++;
      try {
        using peer = await greet(context);
        await peer.write({ op: "subscribe_worker_status" });
        await peer.read();
      } catch {
        // Refused, because there are too many.
      }
    }
  }));
}

/** Registers clients with an oversized `versions` field, and keeps them connected. */
async function register(): Promise<void> {
  const context = await contextOf("watchers");
  const versions = { host: { junk: Array(9900).fill({}) } };
  using peers = new DisposableStack();
  while (performance.now() < until) {
    if (attempts === CLIENTS) await new Promise((resolve) => setTimeout(resolve, 100));
    else {
      const peer = peers.use(await greet(context));
      await peer.write({ op: "register-client", client: `hostile-${attempts++}`, versions, reply: false });
      await peer.read();
    }
  }
}

/** Submits large graphs, and releases them by disconnecting. */
async function graphs(): Promise<void> {
  const context = await contextOf("users");
  const args = encodeMsgpack([1]);
  const bytes = encodeMsgpack({ kind: "source", name: "f", source: "() => 1" });
  const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex();
  while (performance.now() < until) {
    using peer = await greet(context);
    await peer.write({ op: "register-client", client: `large-${attempts}`, versions: {}, reply: false });
    await peer.read();
    const tasks = Array.from({ length: GRAPH_TASKS }, (_, i) => [`f-${attempts}-${i}`, args, []]);
    const groups = [{ function: hash, tasks }];
    const annotations = { workers: ["nobody"] }; // no task can run, so only the scheduler has work
    await peer.write([{
      op: "update-graph",
      groups,
      functions: [[hash, bytes]],
      annotations,
      fifo_timeout: 0,
    }]);
    await peer.write([{ op: "heartbeat-client" }]);
    await peer.read();
    attempts++;
  }
}

/** Makes handshakes with a 57 KB certificate from no trusted CA. */
async function strangers(): Promise<void> {
  const { hostname: host, port } = new URL(attack.scheduler.replace("tls:", "https:"));
  const [cert, key] = ["pem", "key"].map((end) => Deno.readTextFileSync(`${attack.folder}/stranger.${end}`));
  await Promise.all(Array.from({ length: 2 * PEERS }, async () => {
    while (performance.now() < until) {
      attempts++;
      const { promise, resolve } = Promise.withResolvers<void>();
      const pair = { ...cert !== undefined && { cert }, ...key !== undefined && { key } };
      const socket = connect({ host, port: Number(port), ...pair, rejectUnauthorized: false });
      socket.on("error", () => {});
      socket.on("close", () => resolve());
      socket.resume();
      await promise;
      await new Promise((go) => setTimeout(go, 1));
    }
  }));
}

/** Opens connections that send only the first bytes of a handshake, and reopens those that are dropped. */
async function unfinished(): Promise<void> {
  const { hostname: host, port } = new URL(attack.scheduler.replace("tls:", "https:"));
  await Promise.all(Array.from({ length: 1000 }, async (_, i) => {
    await pause(i); // a thousand at once would be refused
    while (performance.now() < until) {
      attempts++;
      const { promise, resolve } = Promise.withResolvers<void>();
      const socket = connectTcp({ host, port: Number(port), localAddress: `127.0.0.${2 + i % 8}` });
      socket.on("error", () => {});
      socket.on("close", () => resolve());
      socket.write(Uint8Array.of(22, 3, 1, 2, 0, 1));
      await Promise.race([promise, pause(until - performance.now())]);
      socket.destroy();
      await pause(50);
    }
  }));
}

/**
 * Sends HTTP requests byte by byte, requests whose responses are never read, and requests without a pause.
 */
async function http(port: number | undefined, unit: string | undefined): Promise<void> {
  const read = (end: string) => Deno.readTextFileSync(`${attack.folder}/${unit}.${end}`);
  const pair = unit === undefined ? {} : { cert: read("pem"), key: read("key") };
  const request = (path: string) => `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`;
  const open = async (use: (socket: TLSSocket) => void) => {
    while (performance.now() < until) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const socket = connect({ host: "127.0.0.1", port: port ?? 0, ...pair, rejectUnauthorized: false });
      socket.on("error", () => {});
      socket.on("close", () => resolve());
      socket.on("secureConnect", () => use(socket));
      await Promise.race([promise, pause(until - performance.now())]);
      socket.destroy();
      await pause(50);
    }
  };
  const inPieces = (socket: TLSSocket) => {
    const timer = setInterval(() => socket.write("X"), 500);
    socket.write("GET /health HTTP/1.1\r\n");
    socket.on("close", () => clearInterval(timer));
    socket.resume();
  };
  const unread = (socket: TLSSocket) => {
    attempts++;
    socket.write(request("/json/identity.json").repeat(1000));
  };
  const asking = (socket: TLSSocket) => {
    const ask = () => {
      attempts++;
      socket.write(request("/metrics"));
    };
    socket.on("data", ask);
    ask();
  };
  const kinds = [inPieces, inPieces, inPieces, unread, asking];
  await Promise.all(Array.from({ length: 100 }, (_, i) => open(kinds[i % kinds.length] ?? asking)));
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(ms, 0)));
}

const REFERENCES = flat(encodeFrames([
  encodeMsgpack({ op: "ncores", x: Array(2200).fill({ __Serialized__: 1 }) }),
  encodeMsgpack({ "num-sub-frames": 0, "x": Array(35_000).fill({}) }),
]));

/** Strings that all have the same hash in V8 (`internal/collections/string_map.ts`). */
const COLLIDING = Array.from({ length: 9000 }, (_, i) => String(1_000_000_000 + 131_072 * i));

const ATTACKS: Readonly<Record<string, () => Promise<void>>> = {
  "references": () => repeat("watchers", REFERENCES),
  "most": () => repeat("watchers", wireOf({ op: "ncores", x: Array(9900).fill({}) })),
  "more": () => repeat("watchers", wireOf({ op: "ncores", x: Array(9_900_000).fill({}) })),
  "names": () =>
    repeat("watchers", wireOf({ op: "register-client", client: "x".repeat(15 * MIB), reply: false })),
  "repetition": () =>
    repeat("watchers", wireOf({ op: "has_what", workers: Array(9000).fill(attack.worker) })),
  "collisions": () => repeat("watchers", wireOf({ op: "has_what", workers: COLLIDING })),
  "listings": () => repeat("watchers", wireOf({ op: "who_has" }), 40),
  "sizes": () => repeat("watchers", wireOf({ op: "nbytes", summary: false }), 40),
  "sums": () => repeat("watchers", wireOf({ op: "nbytes", summary: true }), 40),
  "waits": () => repeat("watchers", wireOf({ op: "wait_for_workers", n_workers: 1e5, timeout: 0.01 }), 40),
  "arrivals": arrivals,
  "feeds": feeds,
  "registrations": register,
  "retirement": () => repeat("workers", wireOf({ op: "unregister", address: attack.worker })),
  "strangers": strangers,
  "graphs": graphs,
  "unfinished": unfinished,
  "http": () => http(attack.ports[0], "watchers"),
  "probes": () => http(attack.ports[1], undefined),
};

await ATTACKS[attack.name]?.();
Deno.stdout.writeSync(new TextEncoder().encode(`${attempts}\n`));
Deno.exit(0);
