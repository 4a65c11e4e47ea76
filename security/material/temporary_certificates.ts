/** Creates a throw-away CA and role certificates in memory, for `Security.temporary`. */

import { CertificateAuthority } from "./certificate_authority.ts";

/** Options of `Security.temporary`. */
export interface TemporaryOptions {
  /**
   * Whether all roles share one certificate and key, as in Dask. If not, each role has its own.
   * @default {false}
   */
  readonly shared?: boolean;
  /** Lowest TLS version. */
  readonly tlsMinVersion?: "1.2" | "1.3";
  /** Highest TLS version. */
  readonly tlsMaxVersion?: "1.2" | "1.3";
  /** Allowed cipher suites, as an OpenSSL cipher string. */
  readonly tlsCiphers?: string;
}

/** A CA certificate, and a certificate and key for each role, as PEM text. */
export interface TemporaryPems {
  /** The CA's certificate. Its private key is discarded. */
  readonly tlsCaFile: string;
  /** Client's certificate. */
  readonly tlsClientCert: string;
  /** Client's key. */
  readonly tlsClientKey: string;
  /** Scheduler's certificate. */
  readonly tlsSchedulerCert: string;
  /** Scheduler's key. */
  readonly tlsSchedulerKey: string;
  /** Worker's certificate. */
  readonly tlsWorkerCert: string;
  /** Worker's key. */
  readonly tlsWorkerKey: string;
}

/** Days of validity, as in Dask's `Security.temporary`. */
const DAYS = 365;
/**
 * Milliseconds by which the certificates are backdated (one day). They thus stay valid if the clock is set
 * back, for example to correct a wrong time zone.
 */
const EARLY_MS = 86_400_000;

const ORGANIZATION = ["O", "dask-internal"] as const;

/** Creates the CA. */
export function temporaryAuthority(): Promise<CertificateAuthority> {
  return CertificateAuthority.make([ORGANIZATION, ["CN", "dask-internal-ca"]], DAYS, EARLY_MS);
}

/** Creates the certificates; takes about 3 ms. */
export async function temporaryPems(
  authority: CertificateAuthority,
  options: TemporaryOptions,
): Promise<TemporaryPems> {
  const pair = (role: string) =>
    authority.issue([ORGANIZATION, ["CN", role]], { dnsNames: ["dask-internal"] });
  const [client, scheduler, worker] = options.shared === true
    ? await pair("dask-internal").then((one) => [one, one, one] as const)
    : await Promise.all([pair("client"), pair("scheduler"), pair("worker")]);
  return {
    tlsCaFile: authority.cert,
    tlsClientCert: client.cert,
    tlsClientKey: client.key,
    tlsSchedulerCert: scheduler.cert,
    tlsSchedulerKey: scheduler.key,
    tlsWorkerCert: worker.cert,
    tlsWorkerKey: worker.key,
  };
}
