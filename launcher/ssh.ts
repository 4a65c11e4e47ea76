/** Builds `ssh` command lines. */

import { absolutePath } from "../internal/absolute_path.ts";
import { isLoopback } from "../comm/core/host_resolution.ts";
import { DistributedError } from "../internal/errors.ts";
import { PATH, stringsByName, text, type Validator, whole } from "../internal/options/validators.ts";
import type { Validators } from "../runtime/options/options.ts";
import { shellWord } from "../internal/shell_word.ts";
import { spawnCommand } from "../runtime/processes/deno_command.ts";

/**
 * Options for `ssh`. Unset options have the usual defaults of `ssh`, which uses `~/.ssh/config`, the agent
 * and the known hosts.
 */
export interface SSHConnectOptions {
  /** User account on the other machines. */
  username?: string;
  /** Port of the SSH server. */
  port?: number;
  /** File with the private key. */
  clientKey?: string;
  /** The `known_hosts` file with the host keys of the other machines. */
  knownHosts?: string;
  /** More settings by their names in `ssh_config`, such as `{ ProxyJump: "gate.example" }`. */
  settings?: Readonly<Record<string, string>>;
}

/** `ssh` itself expands a path that begins with `~`, `%d` or `${HOME}`, and `none` means no file. */
const SSH_PATH: Validator = {
  ...PATH,
  resolve: (path: string) => /^(?:[~%$]|none$)/.test(path) ? path : absolutePath(path),
};

/** Validators for {@linkcode SSHConnectOptions}. */
export const SSH_CONNECT_OPTIONS: Validators<SSHConnectOptions> = {
  username: text(1, 1000),
  port: whole(1, 65_535),
  clientKey: SSH_PATH,
  knownHosts: SSH_PATH,
  settings: stringsByName("an object with a string for each setting of ssh_config"),
};

/**
 * Returns the command that runs `command` on `host`. It never prompts for a password, and exits when the
 * connection is lost. A program that starts with `~/` is in the remote home folder.
 */
export function sshCommand(
  host: string,
  command: readonly string[],
  options: SSHConnectOptions,
): [string, ...string[]] {
  return ["ssh", "-T", ...settingsOf(options), "--", host, shellCommand(command)];
}

/** Quotes a command for a shell. A program that starts with `~/` is in that shell's home folder. */
export function shellCommand([program = "", ...args]: readonly string[]): string {
  const path = program.startsWith("~/") ? `~/${shellWord(program.slice(2))}` : shellWord(program);
  return [path, ...args.map(shellWord)].join(" ");
}

/**
 * Checks, without prompting, that this process may run `command`.
 *
 * @param flag The flag that the error recommends.
 * @throws {DistributedError} With code `"PERMISSION"`, if it may not.
 */
export function checkMayRun(command: string, flag: string = `--allow-run=${command}`): void {
  if (Deno.permissions.querySync({ name: "run", command }).state === "granted") return;
  throw new DistributedError("PERMISSION", `Cannot start "${command}": add ${flag}`);
}

/** Where `ssh` connects to for a host. */
export interface SSHDestination {
  /** Host name or address. */
  readonly hostname: string;
  /** Equal for hosts that lead to the same SSH server. A port or a proxy can lead to another machine. */
  readonly server: string;
}

/**
 * Returns where `ssh` connects to for `host`, which may be an alias in `ssh_config`.
 *
 * @throws {DistributedError} If `ssh -G` reports no host name.
 */
export async function destinationOf(host: string, options: SSHConnectOptions): Promise<SSHDestination> {
  checkMayRun("ssh");
  const process = spawnCommand("ssh", {
    args: ["-G", ...settingsOf(options), "--", host],
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  });
  const { stdout, stderr } = await process.output();
  const settings = new TextDecoder().decode(stdout);
  const [, hostname] = /^hostname (\S+)$/m.exec(settings) ?? [];
  if (hostname !== undefined) {
    const route = settings.match(/^(?:port|proxyjump|proxycommand) .*$/gm) ?? [];
    return { hostname, server: [isLoopback(hostname) ? "localhost" : hostname, ...route].join("\n") };
  }
  throw new DistributedError(
    "PROCESS",
    `"ssh -G" reported no host name for "${host}": ${new TextDecoder().decode(stderr)}`,
  );
}

function settingsOf(options: SSHConnectOptions): string[] {
  const { username, port, clientKey, knownHosts, settings = {} } = options;
  const all = {
    BatchMode: "yes",
    // Probe every 15 s. After three unanswered probes, `ssh` exits, and the remote process counts as gone.
    ServerAliveInterval: "15",
    ...clientKey !== undefined && { IdentityFile: onePath(clientKey) },
    ...knownHosts !== undefined && { UserKnownHostsFile: onePath(knownHosts) },
    ...port !== undefined && { Port: String(port) },
    ...username !== undefined && { User: username },
    ...settings,
  };
  // `ssh` ignores the case of names, and takes the first value. So pass each name once, with its last value.
  const byName = new Map(
    Object.entries(all).map(([name, value]) => [name.toLowerCase(), `${name}=${value}`]),
  );
  return [...byName.values()].flatMap((setting) => ["-o", setting]);
}

/** Quotes a path if needed, because `ssh` splits option values into words, as in `ssh_config`. */
function onePath(path: string): string {
  return /[\s"']/.test(path) ? `"${path.replace(/["\\]/g, "\\$&")}"` : path;
}
