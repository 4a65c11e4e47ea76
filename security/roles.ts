/** The roles that can have a TLS certificate, and their fields in a `Security` record. */

/**
 * The role in which a process connects, which determines the certificate that it presents. Without
 * `authorization`, any certificate from the CA can be used for any role.
 */
export type TlsRole = "client" | "scheduler" | "worker";

/** The `Security` fields that hold each role's certificate and key. */
export const ROLE_FIELDS = {
  client: { cert: "tlsClientCert", key: "tlsClientKey" },
  scheduler: { cert: "tlsSchedulerCert", key: "tlsSchedulerKey" },
  worker: { cert: "tlsWorkerCert", key: "tlsWorkerKey" },
} as const;

/** The `Security` fields with which a scheduler lets workers join. No other role reads them. */
export const ISSUER_FIELDS = ["tlsWorkerIssuerCert", "tlsWorkerIssuerKey", "tlsTokenIssuerCert"] as const;

/** Returns the fields of a `Security` record without the certificates and keys that `roles` do not need. */
export function forRole<Fields extends object>(
  security: Fields,
  ...roles: readonly TlsRole[]
): Partial<Fields> {
  const others: readonly string[] = [
    ...Object.entries(ROLE_FIELDS).flatMap(([name, { cert, key }]) =>
      roles.includes(name as TlsRole) ? [] : [cert, key]
    ),
    ...roles.includes("scheduler") ? [] : ISSUER_FIELDS,
  ];
  return Object.fromEntries(Object.entries(security).filter(([field]) => !others.includes(field))) as Partial<
    Fields
  >;
}
