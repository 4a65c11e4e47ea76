/**
 * Several hosts on one Linux machine, in network and mount namespaces. Each has its own disk, home folder and
 * Deno cache at the same paths, and none sees the checkout: they install the package from the registries in
 * `registries.ts`. The network has no route out.
 */

import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { importModule } from "../../../runtime/modules/import_module.ts";
import { readManifest, root } from "../../../tools/common/package.ts";
import { Folder } from "../files/files.ts";
import { runToEnd, TestProcess } from "../processes.ts";

const SUBNET = "10.92.0";
/** The network behind each NAT router. */
const PRIVATE_SUBNET = "192.168.92";
const MASQUERADE = "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; " +
  "add rule ip nat out oifname eth0 masquerade";
const FIREWALL = "add table inet wall; " +
  "add chain inet wall in { type filter hook input priority 0; policy drop; }; " +
  "add rule inet wall in iifname lo accept; add rule inet wall in ct state established,related accept";
const CHECKOUT = fileURLToPath(root);
/** This package's dependencies, and those of the stand-ins in `vendor/`. */
const LIBRARIES = [
  "@opentelemetry/api",
  "acorn",
  "aws4fetch",
  "hyparquet",
  "hyparquet-writer",
  "udsv",
  "uplot/script",
];
const OF_STAND_INS = ["npm:js-yaml@4.4.2", "npm:@types/js-yaml@4.0.9"];

/** Whether namespaces can be made here: that takes Linux, root and iproute2. */
export const HAS_NAMESPACES: boolean = Deno.build.os === "linux" && Deno.uid() === 0 &&
  await runToEnd({ command: ["unshare", "--net", "--mount", "ip", "link"] }).then(
    ({ code }) => code === 0,
    () => false,
  );

/** Whether hosts can be put behind a firewall or NAT, which also takes nftables. */
export const HAS_FIREWALLS: boolean = HAS_NAMESPACES &&
  await runToEnd({ command: ["unshare", "--net", "nft", MASQUERADE] }).then(
    ({ code }) => code === 0,
    () => false,
  );

/**
 * Which connections reach a host. It can always open connections itself.
 *
 * - `"open"`: all.
 * - `"firewall"`: none; its firewall drops them without an answer.
 * - `"nat"`: none; it has a router of its own. All such hosts have the same private address.
 */
export type Exposure = "open" | "firewall" | "nat";

/** The URLs of the registries. */
export type Registries = Readonly<Record<"npm" | "npmMirror" | "corp" | "jsr" | "jsrMirror", string>>;

/** One machine. */
export interface Host {
  readonly address: string;
  /** Writes a file on its disk. The path starts at {@linkcode Hosts.disk}. */
  write(path: string, content: string): void;
  /** Returns where the test itself finds a file of that disk. */
  outside(path: string): string;
  /** Starts a shell command in a folder of its disk. It is killed with the network. */
  start(command: string, folder?: string): TestProcess;
  /** Runs a shell command, and returns its output. Throws if it fails. */
  run(command: string, folder?: string): Promise<{ readonly stdout: string; readonly stderr: string }>;
}

/** A network of hosts. */
export class Hosts implements AsyncDisposable {
  readonly #folder = new Folder();
  readonly #prefix = `dd-${crypto.randomUUID().slice(0, 8)}`;
  readonly #stack = new AsyncDisposableStack();
  #server!: TestProcess;
  #count = 0;
  /** The path at which each host has its own disk. `shared` in it is one folder for all. */
  readonly disk: string = this.#folder.path;
  registries!: Registries;

  private constructor() {
    this.#stack.use(this.#folder);
  }

  /** Makes the network, with its registries. */
  static async start(): Promise<Hosts> {
    const hosts = new Hosts();
    try {
      await hosts.#start();
      return hosts;
    } catch (error) {
      await hosts[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { imports } = await readManifest();
    const packages = [...LIBRARIES.map((name) => String(imports[name])), ...OF_STAND_INS];
    await Promise.allSettled(packages.map((name) => importModule(name, "text"))); // fills this machine's cache
    Deno.mkdirSync(`${this.disk}/shared`);
    const hub = await this.#namespace("hub");
    await shell(
      `ip -n ${hub} link add lan type bridge; ip -n ${hub} addr add ${SUBNET}.1/24 dev lan; ip -n ${hub} link set lan up`,
    );
    const program = fileURLToPath(new URL("registries.ts", import.meta.url));
    const deno = [Deno.execPath(), "run", "-A", "--no-check", program, `${SUBNET}.1`, ...packages];
    this.#server = this.#stack.use(
      new TestProcess({ command: ["ip", "netns", "exec", hub, ...deno], stdin: "piped" }),
    );
    this.registries = JSON.parse((await this.#server.line(/^.+\n/, { stream: "stdout" }))[0]);
  }

  async #namespace(name: string): Promise<string> {
    const full = `${this.#prefix}-${name}`;
    await shell(`ip netns add ${full}; ip -n ${full} link set lo up`);
    this.#stack.defer(() =>
      shell(`ip netns pids ${full} | xargs -r kill -9 || true; ip netns delete ${full}`)
    );
    return full;
  }

  /** Connects a namespace to the network. Returns its address. */
  async #plugIn(name: string, own: string): Promise<string> {
    const [address, hub] = [`${SUBNET}.${++this.#count + 1}`, `${this.#prefix}-hub`];
    await shell(
      `ip link add eth0 netns ${own} type veth peer name ${name} netns ${hub}; ip -n ${hub} link set dev ${name} master lan up
      ip -n ${own} addr add ${address}/24 dev eth0; ip -n ${own} link set eth0 up`,
    );
    return address;
  }

  /** Connects a namespace to the network through a new NAT router. Returns its private address. */
  async #plugIntoRouter(name: string, own: string): Promise<string> {
    const router = await this.#namespace(`${name}-router`);
    await this.#plugIn(name, router);
    const [gateway, address] = [`${PRIVATE_SUBNET}.1`, `${PRIVATE_SUBNET}.2`];
    await shell(
      `ip link add eth0 netns ${own} type veth peer name inside netns ${router}
      ip -n ${router} addr add ${gateway}/24 dev inside; ip -n ${router} link set inside up
      ip -n ${own} addr add ${address}/24 dev eth0; ip -n ${own} link set eth0 up
      ip -n ${own} route add default via ${gateway}
      ip netns exec ${router} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
      ip netns exec ${router} nft '${MASQUERADE}'`,
    );
    return address;
  }

  /** Makes a host drop all that it sends to the other hosts, except to the scheduler's port of `head`. */
  async confine(name: string, head: Host): Promise<void> {
    const rules = "add table ip only; add chain ip only out { type filter hook output priority 0; }; " +
      `add rule ip only out ip daddr ${head.address} tcp dport 8786 accept; ` +
      `add rule ip only out ip daddr ${SUBNET}.2-${SUBNET}.254 drop`;
    await shell(`ip netns exec ${this.#prefix}-${name} nft '${rules}'`);
  }

  /** Adds a host that uses the public registries, or their mirrors. */
  async add(name: string, source: "public" | "mirror", exposure: Exposure = "open"): Promise<Host> {
    const own = await this.#namespace(name);
    const address = exposure === "nat"
      ? await this.#plugIntoRouter(name, own)
      : await this.#plugIn(name, own);
    if (exposure === "firewall") await shell(`ip netns exec ${own} nft '${FIREWALL}'`);
    const { disk, registries } = this;
    const outside = (path: string) => `${disk}/${name}/${path}`;
    const write = (path: string, content: string) => void this.#folder.file(`${name}/${path}`, content);
    write("home/.npmrc", `registry=${source === "public" ? registries.npm : registries.npmMirror}\n`);
    for (const folder of ["shared", "tmp"]) Deno.mkdirSync(outside(folder));
    const env = {
      PATH: `${disk}/home/.deno/bin:${dirname(Deno.execPath())}:/usr/sbin:/usr/bin:/sbin:/bin`,
      HOME: `${disk}/home`,
      TMPDIR: `${disk}/tmp`,
      JSR_URL: source === "public" ? registries.jsr : registries.jsrMirror,
      DENO_NO_UPDATE_CHECK: "1",
    };
    const mounts =
      `mount --bind "$0/shared" "$0/${name}/shared"; mount --rbind "$0/${name}" "$0"; mount -t tmpfs none "$1"`;
    const options = (command: string, folder = "home") => ({
      command: [
        "ip",
        "netns",
        "exec",
        own,
        "sh",
        "-ec",
        `${mounts}; cd "$0/${folder}"; exec ${command}`,
        disk,
        CHECKOUT,
      ] as const,
      env,
      clearEnv: true,
      name: `${name}: ${command}`,
      stdin: "piped" as const,
    });
    const start = (command: string, folder?: string) => {
      const process = new TestProcess(options(command, folder));
      // Its children hold its output open, so they must end first.
      this.#stack.defer(async () => {
        await shell(`ip netns pids ${own} | xargs -r kill -9 || true`);
        await process.ended;
      });
      return process;
    };
    const run = async (command: string, folder?: string) => {
      const { code, ...output } = await runToEnd(options(command, folder));
      if (code === 0) return output;
      throw new Error(`${name}: "${command}" ended with ${code}:\n${output.stdout}${output.stderr}`);
    };
    return { address, write, outside, start, run };
  }

  /** Makes the npm mirror fail all requests, or work again. */
  async setMirror(state: "down" | "up"): Promise<void> {
    await this.#server.write(`${state}\n`);
    await this.#server.line(new RegExp(`${state}\n$`), { stream: "stdout" });
  }

  /** Ends all processes, and removes the hosts. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

async function shell(script: string): Promise<void> {
  const { code, stderr } = await runToEnd({ command: ["sh", "-ec", script] });
  if (code !== 0) throw new Error(`${script}: ${stderr}`);
}
