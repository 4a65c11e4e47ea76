/**
 * The attacker process of `hostile.ts`: `attackers.ts NAME HOST PORT SECONDS FOLDER`. It connects from
 * several loopback addresses (127.0.0.2 and up), because the limits per host are tight, and prints an
 * {@linkcode Attacked} as JSON.
 */

import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import process from "node:process";

/** Counts of an attack. */
export interface Attacked {
  /** Number of connections that were attempted. */
  readonly attempts: number;
  /** Average number of open connections. */
  readonly open: number;
  /** CPU time of the attacker, in seconds. */
  readonly cpu: number;
}

/** Target of an attack. */
interface Target {
  readonly host: string;
  readonly port: number;
  readonly until: number;
  /** Folder of `stranger.pem` and `stranger.key`, from a CA that the victims don't trust. */
  readonly folder: string;
}

const HOSTS = 8;
const CONNECTIONS = 1000;
/** Interval in milliseconds at which the open connections are counted. */
const SAMPLE_MS = 100;

let attempts = 0;
let open = 0;
let samples = 0;
let openSum = 0;

function sourceHost(): string {
  return `127.0.0.${2 + attempts % HOSTS}`;
}

/** Opens a TCP connection from one of the source addresses, and resolves when it closes. */
function link({ host, port }: Target, onOpen: (socket: Socket) => void): Promise<void> {
  const localAddress = sourceHost();
  attempts++;
  return new Promise((resolve) => {
    const socket = connect({ host, port, localAddress });
    let isOpen = false;
    socket.on("connect", () => {
      isOpen = true;
      open++;
      onOpen(socket);
    });
    socket.on("error", () => {});
    socket.on("close", () => {
      if (isOpen) open--;
      resolve();
    });
    socket.resume();
  });
}

/** Keeps 1,000 connections open, and calls `onOpen` for each. Reopens those that are dropped. */
async function keepOpen(target: Target, onOpen: (socket: Socket) => void): Promise<void> {
  const sockets = new Set<Socket>();
  const timer = setInterval(() => {
    if (performance.now() < target.until) return;
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  }, SAMPLE_MS);
  await Promise.all(Array.from({ length: CONNECTIONS }, async (_, i) => {
    await pause(i); // a thousand at once would be refused
    while (performance.now() < target.until) {
      await link(target, (socket) => {
        sockets.add(socket);
        socket.on("close", () => sockets.delete(socket));
        onOpen(socket);
      });
      await pause(50);
    }
  }));
}

/** Opens connections that send nothing. */
function halfOpen(target: Target): Promise<void> {
  return keepOpen(target, () => {});
}

/** Sends a TLS handshake, one byte every half second. */
function slowLoris(target: Target): Promise<void> {
  const bytes = [22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3];
  return keepOpen(target, (socket) => {
    let sent = 0;
    const timer = setInterval(() => socket.write(Uint8Array.of(bytes[sent++] ?? 0)), 500);
    socket.on("close", () => clearInterval(timer));
  });
}

/**
 * Makes TLS handshakes that must fail, alternating between a certificate of another CA, no certificate, and
 * closing after the scheduler's first reply.
 */
async function refused(target: Target, perSecond: number): Promise<void> {
  const read = (name: string) => Deno.readTextFileSync(`${target.folder}/${name}`);
  const [cert, key] = [read("stranger.pem"), read("stranger.key")];
  const hello = await clientHello();
  const kinds: (() => Promise<void>)[] = [
    () => tlsConnection(target, { cert, key }),
    () => tlsConnection(target, {}),
    () =>
      link(target, (socket) => {
        socket.write(hello);
        socket.once("data", () => socket.destroy());
      }),
  ];
  const started = performance.now();
  const all = new Set<Promise<void>>();
  for (let i = 0; performance.now() < target.until; i++) {
    const due = started + 1000 * i / perSecond;
    const wait = due - performance.now();
    if (wait > 0) await pause(wait);
    if (all.size >= 256) await Promise.race(all); // the scheduler's limit per host
    const one = kinds[i % kinds.length]?.() ?? Promise.resolve();
    all.add(one);
    one.then(() => all.delete(one));
  }
  await Promise.race([Promise.all(all), pause(1000)]);
}

function tlsConnection(
  target: Target,
  pair: { readonly cert?: string; readonly key?: string },
): Promise<void> {
  const localAddress = sourceHost();
  attempts++;
  return new Promise((resolve) => {
    const { host, port } = target;
    // Deno supports the local address, but its types lack it.
    const options = { host, port, localAddress, ...pair, rejectUnauthorized: false };
    const socket = connectTls(options);
    socket.on("error", () => {});
    socket.on("close", () => resolve());
    socket.resume(); // with TLS 1.3 the refusal comes after the client's handshake
  });
}

/** Returns the first message of a TLS client. */
async function clientHello(): Promise<Uint8Array> {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const socket = connectTls({ host: "127.0.0.1", port: listener.addr.port });
  socket.on("error", () => {});
  using conn = await listener.accept();
  const buffer = new Uint8Array(4096);
  const count = await conn.read(buffer);
  socket.destroy();
  return buffer.slice(0, count ?? 0);
}

/** The control experiment: uses as much CPU time as an attacker, without attacking. */
async function spin(cores: number, until: number): Promise<void> {
  const slice = 10;
  while (performance.now() < until) {
    const begun = performance.now();
    while (performance.now() - begun < slice * cores);
    await pause(slice * (1 - cores));
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const ATTACKS: Readonly<Record<string, (target: Target) => Promise<void>>> = {
  "half-open": halfOpen,
  "slow-loris": slowLoris,
  "refused": (target) => refused(target, 150),
  "flood": (target) => refused(target, 5000),
};

async function main(): Promise<void> {
  const [name = "", host = "", port = "", seconds = "", rest = ""] = Deno.args;
  const before = process.cpuUsage();
  const until = performance.now() + Number(seconds) * 1000;
  const timer = setInterval(() => {
    samples++;
    openSum += open;
  }, SAMPLE_MS);
  if (name === "spin") await spin(Number(rest), until);
  else await ATTACKS[name]?.({ host, port: Number(port), until, folder: rest });
  clearInterval(timer);
  const { user, system } = process.cpuUsage(before);
  const attacked: Attacked = { attempts, open: openSum / Math.max(samples, 1), cpu: (user + system) / 1e6 };
  Deno.stdout.writeSync(new TextEncoder().encode(`${JSON.stringify(attacked)}\n`));
}

await main();
Deno.exit(0);
