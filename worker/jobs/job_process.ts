/** The worker's handle on the process of one job: its channel, its output and its end. */

import { timingSafeEqual } from "node:crypto";
import type { Clock } from "../../internal/async/clock.ts";
import type { Ids } from "../../internal/ids.ts";
import type { JobLaunch } from "../../protocol/messages/requests/detached_jobs.ts";
import type { OutputLine } from "../../runtime/processes/child.ts";
import { linesOf, REST_MS } from "../../runtime/processes/output_lines.ts";
import type { ProxyMessage, ProxyServer } from "../executor/connection_proxy.ts";
import { encodeIpcMessage, IpcKind } from "../executor/processes/ipc_framing.ts";
import { encodeProxyMessage, proxyRequestFrom } from "../executor/processes/ipc_messages.ts";
import { type JobLimits, prepareLaunch, signalGroup } from "./job_launch.ts";
import { Channel, type Invitation, LOOPBACK, type ProgramStart } from "./program/channel.ts";

/** Milliseconds between SIGTERM and SIGKILL. */
const GRACE_MS = 5000;

const encoder = new TextEncoder();

/** Dependencies of a {@linkcode JobProcess}. */
export interface JobProcessParts {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly limits: JobLimits;
  /** What the program's clients need to know. */
  readonly services: Omit<ProgramStart, "args" | "env" | "sandbox">;
  /** Creates the proxy for the program's connections. */
  readonly startProxy: (answer: (message: ProxyMessage) => void) => ProxyServer;
  /** Called with each line that the program or one of its children writes. */
  readonly onLine: (line: OutputLine) => void;
}

/** A running program. */
export class JobProcess {
  /** Resolves to the exit code, once the output has been read. Never rejects. */
  readonly ended: Promise<number>;
  readonly #parts: JobProcessParts;
  readonly #child: Deno.ChildProcess;
  /** The listener, and the connections that it has accepted. */
  readonly #sockets = new Set<Disposable>();
  /** The signals that were sent, or are on their way. */
  readonly #signals: Promise<void>[] = [];
  #cancelKill: (() => void) | undefined;
  #hasExited = false;

  private constructor(
    launch: JobLaunch,
    parts: JobProcessParts,
    listener: Deno.TcpListener,
    child: Deno.ChildProcess,
  ) {
    this.#parts = parts;
    this.#child = child;
    this.#sockets.add(listener);
    const tokens = { messages: parts.ids.uuid(), lifeline: parts.ids.uuid() };
    const invitation: Invitation = {
      port: listener.addr.port,
      tokens,
      memoryBytes: parts.limits.memoryBytes,
    };
    // If the write fails, the process has exited, and its status says why.
    const invited = new Blob([JSON.stringify(invitation)]).stream().pipeTo(child.stdin).catch(() => {});
    const served = this.#accept(listener, tokens).then((socket) => socket && this.#serve(socket, launch));
    this.ended = this.#watch([invited, served]);
  }

  /** Spawns the process. Throws if the system refuses that. */
  static async start(launch: JobLaunch, parts: JobProcessParts): Promise<JobProcess> {
    const spawn = await prepareLaunch(launch, parts.limits);
    const listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
    try {
      return new JobProcess(launch, parts, listener, spawn(listener.addr.port));
    } catch (error) {
      listener.close();
      throw error;
    }
  }

  /** Sends SIGTERM, and kills the process if it still runs after the grace period. */
  stop(): void {
    if (this.#hasExited) return;
    this.#signal("SIGTERM");
    this.#cancelKill ??= this.#parts.clock.timer(GRACE_MS, () => this.kill());
  }

  /** Kills the process and its children. */
  kill(): void {
    if (!this.#hasExited) this.#signal("SIGKILL");
  }

  #signal(signal: "SIGTERM" | "SIGKILL"): void {
    this.#signals.push(signalGroup(this.#child, signal, this.#parts.limits));
  }

  /**
   * Accepts both connections of the process, and no other. Returns that for messages, unless it exits first.
   */
  async #accept(listener: Deno.TcpListener, tokens: Invitation["tokens"]): Promise<Deno.TcpConn | undefined> {
    const found = new Map<string, Deno.TcpConn>();
    const check = async (socket: Deno.TcpConn) => {
      const shown = new Uint8Array(tokens.messages.length);
      for (let at = 0; at < shown.length;) at += await socket.read(shown.subarray(at)) ?? Infinity;
      const token = Object.values(tokens).find((one) => timingSafeEqual(encoder.encode(one), shown));
      if (token === undefined || found.has(token)) throw new Error("not the job's process");
      if (found.set(token, socket).size === 2) this.#close(listener);
    };
    try {
      for await (const socket of listener) {
        this.#sockets.add(socket);
        check(socket).catch(() => this.#close(socket));
      }
    } catch {
      this.kill(); // such as for lack of file descriptors
    }
    return found.size === 2 ? found.get(tokens.messages) : undefined;
  }

  /** Sends the program, and then proxies its connections until it exits. */
  async #serve(socket: Deno.TcpConn, { program, args, env }: JobLaunch): Promise<void> {
    const { services, limits: { sandbox }, startProxy } = this.#parts;
    let proxy: ProxyServer | undefined;
    try {
      const channel = new Channel(socket);
      const start = { ...services, args, env, ...sandbox && { sandbox } } satisfies ProgramStart;
      channel.send(encodeIpcMessage(IpcKind.tasks, start, [program]));
      proxy = startProxy((message) => channel.send(encodeProxyMessage(message)));
      for (let given; (given = await channel.next()) !== undefined;) proxy.handle(proxyRequestFrom(given));
    } catch {
      this.kill(); // only code that tampers with its channel sends an invalid message
    } finally {
      proxy?.close();
    }
  }

  async #watch(work: readonly Promise<unknown>[]): Promise<number> {
    const rest = new AbortController();
    const output = Promise.allSettled((["stdout", "stderr"] as const).map(async (stream) => {
      for await (const text of linesOf(this.#child[stream], rest.signal)) {
        this.#parts.onLine({ text, stream });
      }
    }));
    const { code, signal } = await this.#child.status;
    this.#signal("SIGKILL"); // for the children that it has left
    this.#hasExited = true;
    this.#cancelKill?.();
    const cancel = this.#parts.clock.timer(REST_MS, () => rest.abort());
    await output;
    cancel();
    this.#closeSockets();
    await Promise.all([...work, ...this.#signals]);
    if (signal !== null) this.#parts.onLine({ text: `The program was ended by ${signal}`, stream: "stderr" });
    return code;
  }

  #close(socket: Disposable): void {
    if (this.#sockets.delete(socket)) socket[Symbol.dispose]();
  }

  #closeSockets(): void {
    for (const socket of this.#sockets) this.#close(socket);
  }
}
