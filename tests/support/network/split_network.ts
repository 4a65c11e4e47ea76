/**
 * Simulates two machines with Linux network namespaces and a router that can stop forwarding. Packets are
 * then really lost, and neither end is notified.
 */

import { rolePermissions, TestProcess } from "../processes.ts";

/** Where processes run. */
export type Side = "left" | "right";

const HOSTS: Readonly<Record<Side, string>> = { left: "10.91.1.2", right: "10.91.2.2" };
const ROUTER: Readonly<Record<Side, string>> = { left: "10.91.1.1", right: "10.91.2.1" };

/** Two networks, and what runs in them. */
export class SplitNetwork implements AsyncDisposable {
  readonly #prefix = `dd-${crypto.randomUUID().slice(0, 8)}`;

  private constructor() {}

  /** Makes them; `undefined` where that is not possible: it takes Linux, root and iproute2. */
  static async make(): Promise<SplitNetwork | undefined> {
    const made = new SplitNetwork();
    try {
      await made.#build();
      return made;
    } catch {
      await made[Symbol.asyncDispose]();
      return undefined;
    }
  }

  async #build(): Promise<void> {
    const router = this.#name("router");
    await ip("netns", "add", router);
    for (const side of ["left", "right"] as const) {
      const name = this.#name(side);
      await ip("netns", "add", name);
      await ip("link", "add", "out", "netns", name, "type", "veth", "peer", "name", side, "netns", router);
      await ip("-n", name, "addr", "add", `${HOSTS[side]}/24`, "dev", "out");
      await ip("-n", router, "addr", "add", `${ROUTER[side]}/24`, "dev", side);
      await ip("-n", name, "link", "set", "lo", "up");
      await ip("-n", name, "link", "set", "out", "up");
      await ip("-n", router, "link", "set", side, "up");
      await ip("-n", name, "route", "add", "default", "via", ROUTER[side]);
    }
    await this.#forward(true);
  }

  #name(what: string): string {
    return `${this.#prefix}-${what}`;
  }

  async #forward(isOn: boolean): Promise<void> {
    const write = `echo ${isOn ? 1 : 0} > /proc/sys/net/ipv4/ip_forward`;
    await ip("netns", "exec", this.#name("router"), "sh", "-c", write);
  }

  /** Address of a side. */
  host(side: Side): string {
    return HOSTS[side];
  }

  /** Starts a module of this checkout there, with a role's permissions and those in `more`. */
  start(side: Side, module: string, args: readonly string[], more: readonly string[] = []): TestProcess {
    const url = new URL(`../../../${module}`, import.meta.url);
    const deno = [Deno.execPath(), "run", ...rolePermissions, ...more, url.href, ...args];
    const command = ["ip", "netns", "exec", this.#name(side), ...deno] as const;
    return new TestProcess({ command, name: `${module} (${side})` });
  }

  /** From now on the router refuses connections to this port. */
  async closePort(port: number): Promise<void> {
    await ip("-n", this.#name("router"), "rule", "add", "ipproto", "tcp", "dport", String(port), "prohibit");
  }

  /** From now on nothing arrives at the other side. */
  async cut(): Promise<void> {
    await this.#forward(false);
  }

  /** Removes them. Processes in them must have ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const name of ["left", "right", "router"]) {
      await ip("netns", "delete", this.#name(name)).catch(() => {}); // not made
    }
  }
}

async function ip(...args: readonly string[]): Promise<void> {
  const command = new Deno.Command("ip", { args: [...args], stdout: "null", stderr: "piped" });
  const { success, stderr } = await command.output();
  if (!success) throw new Error(`ip ${args.join(" ")}: ${new TextDecoder().decode(stderr)}`);
}
