/** Python's Dask for tests, with certificates in files as it wants them. */

import { assert } from "@std/assert";
import { Security } from "../../../security/security.ts";
import { TestProcess } from "../processes.ts";

/**
 * Path of a Python that has `distributed`: the newest release, or the oldest that this package works with.
 *
 * @throws {Error} Outside `deno task test interop`.
 */
export function pythonProgram(name: "DASK_PYTHON" | "DASK_PYTHON_OLDEST" = "DASK_PYTHON"): string {
  const program = Deno.env.get(name);
  if (program === undefined) throw new Error(`${name} names no Python; run "deno task test interop"`);
  return program;
}

/** A folder with `ca.pem`, `cert.pem` and `key.pem`, gone at the end of its scope. */
export class CertificateFolder implements AsyncDisposable {
  readonly #path: string;

  private constructor(path: string) {
    this.#path = path;
  }

  /** Creates an empty folder. */
  static async empty(): Promise<CertificateFolder> {
    return new CertificateFolder(await Deno.makeTempDir({ prefix: "dask-interop-" }));
  }

  /** Creates a folder with a new CA and a pair that all roles share. */
  static async temporary(): Promise<CertificateFolder> {
    const folder = await CertificateFolder.empty();
    const { tlsCaFile, tlsClientCert, tlsClientKey } = await Security.temporary({ shared: true });
    for (const [name, pem] of Object.entries({ ca: tlsCaFile, cert: tlsClientCert, key: tlsClientKey })) {
      assert(pem !== undefined);
      await Deno.writeTextFile(`${folder}/${name}.pem`, pem);
    }
    return folder;
  }

  /** For roles and clients of this package. */
  get security(): Security {
    const [ca, pair] = [`${this}/ca.pem`, { cert: `${this}/cert.pem`, key: `${this}/key.pem` }];
    return {
      tlsCaFile: ca,
      tlsSchedulerCert: pair.cert,
      tlsSchedulerKey: pair.key,
      tlsWorkerCert: pair.cert,
      tlsWorkerKey: pair.key,
      tlsClientCert: pair.cert,
      tlsClientKey: pair.key,
    };
  }

  /** For the programs of roles, ours and Dask's. */
  get flags(): readonly string[] {
    return [
      "--tls-ca-file",
      `${this}/ca.pem`,
      "--tls-cert",
      `${this}/cert.pem`,
      "--tls-key",
      `${this}/key.pem`,
    ];
  }

  /** Its path. */
  toString(): string {
    return this.#path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#path, { recursive: true });
  }
}

/** Starts `dask scheduler`. Returns it with its address. */
export async function startDaskScheduler(
  flags: readonly string[] = [],
  python: string = pythonProgram(),
): Promise<[TestProcess, string]> {
  const [scheduler, [, address = ""]] = await started(
    python,
    [
      "dask_scheduler",
      "--host",
      flags.length === 0 ? "127.0.0.1" : "tls://127.0.0.1",
      "--port",
      "0",
      ...flags,
    ],
    /Scheduler at:\s+(\S+)/,
  );
  return [scheduler, address];
}

/** Starts `dask worker` without a nanny, and waits until a scheduler has it. */
export async function startDaskWorker(
  scheduler: string,
  flags: readonly string[] = [],
  python: string = pythonProgram(),
): Promise<TestProcess> {
  const [worker] = await started(
    python,
    ["dask_worker", scheduler, "--no-nanny", ...flags],
    /Registered to:/,
  );
  return worker;
}

async function started(
  python: string,
  [program, ...flags]: readonly [string, ...string[]],
  line: RegExp,
): Promise<[TestProcess, RegExpMatchArray]> {
  const command = [python, "-m", `distributed.cli.${program}`, "--no-dashboard", ...flags] as const;
  const process = new TestProcess({ command, name: program });
  try {
    return [process, await process.line(line, { deadline: 60 })];
  } catch (error) {
    await process[Symbol.asyncDispose]();
    throw error;
  }
}
