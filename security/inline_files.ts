/** Makes a `Security` record self-contained, so that it can be sent to a role that runs elsewhere. */

import { isFileField } from "./absolute_files.ts";
import { readBytes, readPems, textOf } from "./material/pem.ts";
import { forRole, type TlsRole } from "./roles.ts";
import type { Security } from "./security.ts";
import { pem } from "./x509/pem.ts";

/** Maximum file size in bytes. It is large because revocation lists can be long. */
const MAX_BYTES = 64 * 1024 * 1024;

/** The first byte of every DER file: the tag of a sequence. */
const DER = 0x30;

/**
 * Returns `security` for a role on another machine, or with other permissions: as plain data, with the
 * contents of files in place of their paths, and without the keys of other roles.
 *
 * @throws {SecurityError} If a file can't be read.
 */
export async function portable(security: Security, role: TlsRole): Promise<Security> {
  const fields = Object.entries(forRole(security, role));
  return Object.fromEntries(
    await Promise.all(fields.map(async ([field, value]) => [field, await contentOf(field, value)] as const)),
  );
}

async function contentOf(field: string, value: unknown): Promise<unknown> {
  if (!isFileField(field, value)) return value;
  const label = `"${field}" file "${value}"`;
  const bytes = await readBytes(label, value, MAX_BYTES);
  if (bytes[0] !== DER) return textOf(label, bytes);
  if (field !== "tlsCrlFile") await readPems(field, value); // throws, with instructions for converting to PEM
  return pem("X509 CRL", bytes);
}
