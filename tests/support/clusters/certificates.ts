/** Certificate files for roles that run as processes. */

import type { Security, TlsRole } from "../../../mod.ts";
import { TestCa } from "../pki/pki.ts";

/** A temporary folder with `ca.pem`, and `ROLE.pem` and `ROLE.key` for each role. Disposing removes it. */
export class Certificates implements AsyncDisposable {
  readonly folder: string;
  /** The same certificates in memory, for roles in this process. */
  readonly security: Security;

  private constructor(folder: string, security: Security) {
    this.folder = folder;
    this.security = security;
  }

  /** Writes the PEM texts of `security`, by default those of a new {@linkcode TestCa}. */
  static async make(security?: Security): Promise<Certificates> {
    security ??= await (await TestCa.make()).security();
    const folder = await Deno.makeTempDir({ prefix: "distributed-test-" });
    const files = {
      "ca.pem": security.tlsCaFile,
      "scheduler.pem": security.tlsSchedulerCert,
      "scheduler.key": security.tlsSchedulerKey,
      "worker.pem": security.tlsWorkerCert,
      "worker.key": security.tlsWorkerKey,
      "client.pem": security.tlsClientCert,
      "client.key": security.tlsClientKey,
    };
    for (const [name, text = ""] of Object.entries(files)) {
      await Deno.writeTextFile(`${folder}/${name}`, text, { mode: 0o600 });
    }
    return new Certificates(folder, security);
  }

  /** Returns the paths of the files that `role` needs. */
  files(role: TlsRole): readonly [ca: string, cert: string, key: string] {
    return [`${this.folder}/ca.pem`, `${this.folder}/${role}.pem`, `${this.folder}/${role}.key`];
  }

  /** Returns the flags that name those files. */
  flags(role: TlsRole): string[] {
    const [ca, cert, key] = this.files(role);
    return ["--tls-ca-file", ca, "--tls-cert", cert, "--tls-key", key];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.folder, { recursive: true });
  }
}
