/**
 * Creates the certificates of a cluster: a CA, and a certificate and key for each role.
 *
 * ```sh
 * deno run --allow-read=certs --allow-write=certs jsr:@dask/distributed/security/create certs
 * ```
 *
 * They are X.509 v3, P-256, and work unchanged in Python's Dask.
 *
 * @module
 */

import { createCertificates } from "./cli/certs/create_certificates.ts";
import { runProgram } from "./cli/program/run_as_process.ts";

if (import.meta.main) await runProgram("create", createCertificates);
