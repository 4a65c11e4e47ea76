/** A real SSH server on loopback, with keys of its own, for this user account. */

import type { SSHConnectOptions } from "../../../mod.ts";
import { runToEnd, TestProcess } from "../processes.ts";

const PLACES = ["/usr/sbin/sshd", "/usr/local/sbin/sshd"];

/** Path of `sshd`, if it is installed. */
export const SSHD: string | undefined = PLACES.find((path) => {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
});

/** A running server. Disposing of it ends it and removes its keys. */
export class SshServer implements AsyncDisposable {
  /** How a client connects to it. */
  readonly connectOptions: SSHConnectOptions;
  readonly #stack: AsyncDisposableStack;

  private constructor(connectOptions: SSHConnectOptions, stack: AsyncDisposableStack) {
    this.connectOptions = connectOptions;
    this.#stack = stack;
  }

  /** Starts one. */
  static async start(): Promise<SshServer> {
    await using starting = new AsyncDisposableStack();
    const stack = starting.use(new AsyncDisposableStack());
    const folder = await Deno.makeTempDir({ prefix: "dask-ssh-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    for (const name of ["host", "client"]) {
      await runToEnd({ command: ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/${name}`] });
    }
    const port = freePort();
    const hostKey = await Deno.readTextFile(`${folder}/host.pub`);
    await Deno.writeTextFile(`${folder}/known_hosts`, `[127.0.0.1]:${port} ${hostKey}`);
    await Deno.writeTextFile(
      `${folder}/config`,
      `ListenAddress 127.0.0.1
Port ${port}
HostKey ${folder}/host
AuthorizedKeysFile ${folder}/client.pub
PidFile none
StrictModes no
UsePAM no
PermitRootLogin prohibit-password
SetEnv DENO_DIR=${Deno.env.get("DENO_DIR") ?? `${Deno.env.get("HOME")}/.cache/deno`}
`,
    );
    if (Deno.uid() === 0) await Deno.mkdir("/run/sshd", { recursive: true, mode: 0o755 });
    const command: [string, ...string[]] = [SSHD ?? "sshd", "-D", "-e", "-f", `${folder}/config`];
    const server = stack.use(new TestProcess({ command, name: "sshd" }));
    await server.line(/Server listening/);
    starting.move();
    const options = { port, clientKey: `${folder}/client`, knownHosts: `${folder}/known_hosts` };
    return new SshServer(options, stack);
  }

  /** Ends it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

/** `sshd` can't be asked for any port. */
function freePort(): number {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return listener.addr.port;
}
