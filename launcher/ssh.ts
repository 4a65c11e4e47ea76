/**
 * The command line of `ssh`.
 *
 * @module
 */

import { DistributedError } from "../internal/errors.ts";
import { PATH, text, textsByName, whole } from "../internal/options/kinds.ts";
import type { Validators } from "../internal/options/options.ts";

/**
 * How `ssh` connects. What is not set is as for `ssh` on a command line: `~/.ssh/config`, agent and known
 * hosts count.
 */
export interface SSHConnectOptions {
  /** User account on the other machines. */
  username?: string;
  /** Port of the SSH server. */
  port?: number;
  /** File with the private key. */
  clientKey?: string;
  /** File with the keys of the other machines. */
  knownHosts?: string;
  /** More settings by their names in `ssh_config`, such as `{ ProxyJump: "gate.example" }`. */
  settings?: Readonly<Record<string, string>>;
}

/** What {@linkcode SSHConnectOptions} must be. */
export const SSH_CONNECT_OPTIONS: Validators<SSHConnectOptions> = {
  username: text(1, 1000),
  port: whole(1, 65_535),
  clientKey: PATH,
  knownHosts: PATH,
  settings: textsByName("an object with a text for each setting of ssh_config"),
};

/**
 * Returns the command that runs `command` on `host`. It never asks for a password, and ends when the link
 * does.
 */
export function sshCommand(
  host: string,
  command: readonly string[],
  options: SSHConnectOptions,
): [string, ...string[]] {
  return ["ssh", "-T", ...settingsOf(options), "--", host, command.map(quoted).join(" ")];
}

/**
 * Checks that this program may start `command`, without asking for it.
 *
 * @throws {DistributedError} With code `"PERMISSION"`, if it may not.
 */
export function checkMayRun(command: string): void {
  if (Deno.permissions.querySync({ name: "run", command }).state === "granted") return;
  throw new DistributedError("PERMISSION", `Cannot start "${command}": add --allow-run=${command}`);
}

/**
 * Returns the name or address that `ssh` connects to for `host`, which can be a short name in `ssh_config`.
 *
 * @throws {DistributedError} If `ssh` does not tell.
 */
export async function hostnameOf(host: string, options: SSHConnectOptions): Promise<string> {
  checkMayRun("ssh");
  const command = new Deno.Command("ssh", {
    args: ["-G", ...settingsOf(options), "--", host],
    stdin: "null",
  });
  const { stdout, stderr } = await command.output();
  const [, name] = /^hostname (\S+)$/m.exec(new TextDecoder().decode(stdout)) ?? [];
  if (name !== undefined) return name;
  throw new DistributedError("PROCESS", `ssh knows no host "${host}": ${new TextDecoder().decode(stderr)}`);
}

function settingsOf(options: SSHConnectOptions): string[] {
  const { username, port, clientKey, knownHosts, settings = {} } = options;
  const all = {
    BatchMode: "yes",
    // Without an answer for 45 s, the machine is gone, and with it the role.
    ServerAliveInterval: "15",
    ...clientKey !== undefined && { IdentityFile: onePath(clientKey) },
    ...knownHosts !== undefined && { UserKnownHostsFile: onePath(knownHosts) },
    ...port !== undefined && { Port: String(port) },
    ...username !== undefined && { User: username },
    ...settings,
  };
  return Object.entries(all).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
}

/** `ssh` splits the value of a setting into words, as in `ssh_config`. */
function onePath(path: string): string {
  return /[\s"']/.test(path) ? `"${path.replace(/["\\]/g, "\\$&")}"` : path;
}

/** A word for a POSIX shell, which runs the command on the other machine. */
function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
