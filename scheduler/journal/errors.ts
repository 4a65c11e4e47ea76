/** The errors of a journal that can't be used. */

import { DistributedError, messageOf } from "../../internal/errors.ts";

/**
 * Returns an error with the code `JOURNAL_DAMAGED`.
 *
 * @param name Names the journal, such as the path of its file.
 * @param why The cause, as a clause without a full stop.
 */
export function journalDamaged(name: string, why: string, options?: ErrorOptions): DistributedError {
  return new DistributedError(
    "JOURNAL_DAMAGED",
    `The journal ${name} is damaged: ${why}. Restore it from a backup, or move the file away to start ` +
      `empty, which loses its work`,
    options,
  );
}

/** Returns an error with the code `JOURNAL_DAMAGED`, for facts whose restoration has thrown `cause`. */
export function journalInconsistent(name: string, cause: unknown): DistributedError {
  return journalDamaged(name, `its facts contradict each other (${messageOf(cause)})`, { cause });
}

/** Returns an error with the code `JOURNAL_IN_USE`, for a journal that another scheduler has open. */
export function journalInUse(name: string): DistributedError {
  return new DistributedError(
    "JOURNAL_IN_USE",
    `The journal ${name} is in use by another scheduler. Stop that scheduler, or choose another path. ` +
      `Don't delete the lock file: the lock ends with that scheduler's process`,
  );
}

/**
 * Returns an error with the code `JOURNAL_VERSION`, for a journal of a newer release.
 *
 * @param why What shows that, as a clause without a full stop.
 */
export function journalTooNew(name: string, why: string): DistributedError {
  return new DistributedError(
    "JOURNAL_VERSION",
    `The journal ${name} was written by a newer release: ${why}. Use that release, or move the file away ` +
      `to start empty, which loses its work`,
  );
}

/**
 * Returns an error with the code `JOURNAL_FILE`, for a fault of the path, the file's owner or the disk.
 *
 * @param why The cause and what to do, without a final full stop.
 */
export function journalUnusable(
  name: string,
  action: "open" | "read" | "write",
  why: string,
  options?: ErrorOptions,
): DistributedError {
  return new DistributedError("JOURNAL_FILE", `Can't ${action} the journal ${name}: ${why}`, options);
}

/**
 * Returns an error with the code `JOURNAL_PERMISSION`, for a process that lacks a permission of Deno.
 *
 * @param flags The flags that grant it.
 */
export function journalForbidden(name: string, action: "open" | "read", flags: string): DistributedError {
  return new DistributedError(
    "JOURNAL_PERMISSION",
    `Can't ${action} the journal ${name}: permission is missing. Run with ${flags}`,
  );
}
