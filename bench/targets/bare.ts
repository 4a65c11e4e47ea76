/**
 * What a row takes over `tls` in plain programs without this package. It shows how much of a missed target is
 * Deno's and the machine's. The bare echo and stream that targets name are those of `../limits_program.ts`.
 *
 * @module
 */

import { rolePermissions, runToEnd, TestProcess } from "../../testing/processes.ts";
import { say } from "../../tools/run.ts";
import { type Certificates, printedBy } from "../clusters.ts";

/** Seconds of a cluster that has the processes, threads and links of ours, and does no work. */
export interface BareCluster {
  /** Until its scheduler listened. */
  readonly scheduler: number;
  /** Until a worker with a nanny was registered. */
  readonly worker: number;
  /** Each of its tasks, one after the other. */
  readonly tasks: readonly number[];
}

/** Returns `[result]`. If it fails, prints the error and returns `[]`: the rest of its row still counts. */
export async function unlessFailed<T>(measurement: Promise<T>): Promise<T[]> {
  try {
    return [await measurement];
  } catch (error) {
    say(Deno.inspect(error));
    return [];
  }
}

function commandOf(program: string, ...args: readonly (string | number)[]): readonly [string, ...string[]] {
  const module = new URL(`programs/${program}`, import.meta.url).href;
  return [Deno.execPath(), "run", ...rolePermissions, "--allow-run", module, ...args.map(String)];
}

/** Starts a process on `stack`, and waits for a line. Returns its first group, and the seconds until then. */
async function started(stack: AsyncDisposableStack, command: readonly [string, ...string[]], line: RegExp) {
  const start = performance.now();
  const [, said = ""] = await stack.use(new TestProcess({ command })).line(line, { stream: "stdout" });
  return { said, seconds: (performance.now() - start) / 1000 };
}

/** Starts such a cluster, and runs tasks on it: first `warmUp` that are left out, for V8 to compile. */
export async function bareCluster(
  { folder }: Certificates,
  tasks: number,
  warmUp: number,
): Promise<BareCluster> {
  const role = (name: string, ...args: readonly (string | number)[]) =>
    commandOf("bare_cluster.ts", name, folder, ...args);
  await using nannies = new AsyncDisposableStack();
  await using schedulers = new AsyncDisposableStack(); // ends first: a worker ends with its link
  const scheduler = await started(schedulers, role("scheduler"), /^port (\d+)\n/m);
  const worker = await started(nannies, role("nanny", scheduler.said), /^registered\n/m);
  const all = await printedBy<number[]>({ command: role("client", scheduler.said, warmUp + tasks) });
  return { scheduler: scheduler.seconds, worker: worker.seconds, tasks: all.slice(warmUp) };
}

/** Returns the seconds from the start of a program with such a cluster of two workers to its first result. */
export async function bareFirstResult({ folder }: Certificates): Promise<number> {
  await using stack = new AsyncDisposableStack();
  return (await started(stack, commandOf("bare_cluster.ts", "local", folder), /^result\n/m)).seconds;
}

/** Returns the seconds in which so many bytes pass a link of `node:tls` into new memory. */
export async function bareGather({ folder }: Certificates, nbytes: number): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const command = commandOf("bare_stream.ts", folder, nbytes);
  const { said: port } = await started(stack, command, /^port (\d+)\n/m);
  return await printedBy({ command: [...command, port] });
}

/** Returns the bytes that one core encrypts in a second, with the cipher and the records of our links. */
export async function cipherSpeed(): Promise<number> {
  const command = [
    "openssl",
    "speed",
    "-mr",
    "-seconds",
    "1",
    "-bytes",
    "16384",
    "-evp",
    "aes-256-gcm",
  ] as const;
  const { stdout, stderr } = await runToEnd({ command });
  const speed = stdout.match(/^\+F:\d+:[^:]+:([\d.]+)$/m)?.[1];
  if (speed === undefined) throw new Error(`"${command.join(" ")}" told no speed:\n${stdout}${stderr}`);
  return Number(speed);
}
