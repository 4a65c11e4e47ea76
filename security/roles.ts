/** The roles that can have a TLS certificate. */

/**
 * The role in which a process connects, which determines the certificate that it presents. Without
 * `authorization`, any certificate from the CA can be used for any role.
 */
export type TlsRole = "client" | "scheduler" | "worker";
