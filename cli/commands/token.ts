/** The `dask token` command. It signs with the token issuer's key, and so needs no running scheduler. */

import { addressHostPort } from "../../comm/core/address.ts";
import { isLoopback } from "../../comm/core/host_resolution.ts";
import { messageOf } from "../../internal/errors.ts";
import { needsDeno, runtime } from "../../internal/js_runtime_compat.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ledgerPaths } from "../../scheduler/driver/ledger_paths.ts";
import { addToLedger, type TokenEntry } from "../../scheduler/join/ledger.ts";
import { decodeToken, encodeToken, type JoinToken, makeToken } from "../../security/join/token.ts";
import { loadTlsContext, TlsContext } from "../../security/live/tls_context.ts";
import type { Pair } from "../../security/material/certificate_authority.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { keyBelongsTo, privateKeyOf } from "../../security/material/keys.ts";
import { certificatePem, readPems } from "../../security/material/pem.ts";
import { configuredSecurity } from "../../security/security.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { CONFIG_FLAGS, configFromFlags } from "../flags/config_flags.ts";
import {
  durationMs,
  type Flags,
  helpText,
  parseFlags,
  UsageError,
  valueFrom,
  wholeNumber,
} from "../flags/flags.ts";
import { tlsSchedulerAddress } from "../flags/tls_scheduler_address.ts";
import { commandLine } from "../program/command_name.ts";
import { printText } from "../program/run_as_process.ts";

const ABOUT = "Makes a token with which workers can join, from the scheduler's configuration.";

const FLAGS: Flags = {
  ...CONFIG_FLAGS,
  output: {
    type: "string",
    value: "FILE",
    help: "Write the token to a file that only you can read [print it]",
  },
  ttl: { type: "string", value: "TIME", help: "How long workers can join with the token [1h]" },
  uses: { type: "string", value: "N", help: "How many workers can join with the token [any number]" },
  "allow-submit": { type: "boolean", help: "Let the tasks of its workers call actors and submit tasks" },
  address: {
    type: "string",
    value: "HOST[:PORT]",
    help: "Where its workers reach the scheduler [scheduler-address in the configuration]",
  },
  help: { type: "boolean", help: "Show this help and exit" },
};

const ISSUER_KEY = "distributed.comm.tls.token-issuer.key";

/**
 * Prints or writes a new token, and describes it on stderr.
 *
 * @throws {UsageError} If the arguments are wrong.
 * @throws {SecurityError} If the configuration has no usable issuers.
 */
export async function createToken(args: readonly string[]): Promise<undefined> {
  const flags = parseFlags(args, FLAGS);
  const { on, text: { ttl = "1h", output = "-", address: given }, positional } = flags;
  if (on["help"] === true) return void printText(helpText(`${commandLine("token")} [OPTIONS]`, ABOUT, FLAGS));
  needsDeno("dask token");
  if (positional.length > 0) {
    throw new UsageError(
      "token takes only options: name the scheduler's file with --config, and the token's with --output",
    );
  }
  const ttlMs = durationMs("ttl", ttl);
  if (ttlMs < 1000) throw new UsageError(`--ttl must be at least 1s, not "${ttl}"`);
  const limit = flags.text["uses"];
  const uses = limit === undefined ? undefined : wholeNumber("uses", limit, 1, 1_000_000);
  const config = configFromFlags(flags);
  const security = configuredSecurity(config);
  if (security.tlsSchedulerCert === undefined) {
    throw new UsageError(
      "the scheduler's certificate is missing: give --config the scheduler's file, such as certs/scheduler.yaml",
    );
  }
  const address = addressOf(given, config);
  const context = await loadTlsContext(security, "scheduler");
  const issuer = await issuerOf(context, config);
  checkTtl(ttl, ttlMs, issuer);
  const token = await makeToken({
    issuer,
    uses,
    address,
    scheduler: context.certificate,
    ca: TlsContext.material(context).ca.join(""),
    ttlMs,
    allowSubmit: on["allow-submit"] === true,
  });
  const line = `${encodeToken(token)}\n`;
  if (output === "-") printText(line);
  else await writeToken(output, line);
  const { id, expires, allowSubmit } = token;
  const terms = { expires: expires.toISOString(), uses: uses ?? null, allowSubmit };
  await record({ kind: "token", id, issuer: token.issuer, ...terms }, config);
  runtime.print("stderr", new TextEncoder().encode(summary(token, uses)));
}

/** Refuses a lifetime that the token would not have. */
function checkTtl(given: string, ttlMs: number, issuer: Pair): void {
  const { validTo } = parseCertificate(issuer.cert);
  const leftMs = validTo.getTime() - Date.now();
  if (ttlMs <= leftMs) return;
  const days = Math.floor(leftMs / 86_400_000);
  const remedy = days > 0
    ? `give at most ${days}d`
    : `renew the CA with "${commandLine("certs")} FOLDER --force"`;
  throw new UsageError(
    `--ttl ${given} lasts longer than the token issuer, which ends on ${validTo.toISOString()}: ${remedy}`,
  );
}

/** Notes the token for `dask tokens`, where that is allowed. A token works without the note. */
async function record(entry: TokenEntry, config: Config): Promise<void> {
  await Promise.allSettled(ledgerPaths(config).map((path) => addToLedger(path, [entry])));
}

/** Returns the scheduler's address. `--address` without a port has the configured one. */
function addressOf(given: string | undefined, config: Config): string {
  const configured = config.text("scheduler-address");
  if (given !== undefined) {
    const port = configured === undefined ? undefined : addressHostPort(configured).port;
    return valueFrom("address", given, (text) => tlsSchedulerAddress(text, port));
  }
  if (configured === undefined) {
    throw new UsageError('the configuration has no "scheduler-address": give --address HOST[:PORT]');
  }
  try {
    return tlsSchedulerAddress(configured);
  } catch (cause) {
    throw new UsageError(`"scheduler-address": ${messageOf(cause)}, with --address`, { cause });
  }
}

/** Returns the token issuer that the scheduler trusts, with its key. */
async function issuerOf(context: TlsContext, config: Config): Promise<Pair> {
  const { issuers } = TlsContext.material(context);
  const remedy = `"${commandLine("certs")} FOLDER --issuers`;
  if (issuers === undefined) {
    throw new SecurityError(
      `The scheduler has no issuers for joining: add them with ${remedy}". In a configuration file of your ` +
        'own, name their files as "cert" and "key" of "worker-issuer" and "token-issuer", under ' +
        '"distributed.comm.tls"',
    );
  }
  if (context.trust.revocation.entries.has(issuers.id)) {
    throw new SecurityError(
      `The scheduler's issuers are revoked (${issuers.id}): replace them with ${remedy} --force"`,
    );
  }
  const value = config.text(ISSUER_KEY);
  if (value === undefined) {
    throw new SecurityError(`The configuration has no "${ISSUER_KEY}", which signs tokens`);
  }
  const source = await readPems(ISSUER_KEY, value);
  const key = privateKeyOf(source);
  if (keyBelongsTo(key, issuers.token)) return { cert: certificatePem(issuers.token), key };
  throw new SecurityError(
    `The private key of ${source.label} does not belong to the token issuer's certificate`,
  );
}

/** Writes a file that only its owner can read. It replaces an earlier token, but no other contents. */
async function writeToken(path: string, line: string): Promise<void> {
  try {
    if (!runtime.may({ name: "write", path })) throw new Error(`add --allow-write=${path}`);
    await Deno.writeTextFile(path, line, { createNew: true, mode: 0o600 }).catch(async (error: unknown) => {
      if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
      if (!await holdsToken(path)) throw new Error("it exists, and is not a token; choose another name");
      await Deno.remove(path); // overwriting would keep its mode
      await Deno.writeTextFile(path, line, { createNew: true, mode: 0o600 });
    });
  } catch (cause) {
    throw new Error(`Cannot write the token to "${path}": ${messageOf(cause)}`, { cause });
  }
}

/** Whether `path` is a regular file that is empty, as from `mktemp`, or has a token. */
async function holdsToken(path: string): Promise<boolean> {
  const { isFile, size } = await Deno.lstat(path);
  if (!isFile || size === 0) return isFile;
  try {
    decodeToken(await Deno.readFile(path));
    return true;
  } catch {
    return false;
  }
}

function summary({ id, address, expires, allowSubmit }: JoinToken, uses: number | undefined): string {
  const lines = [
    `Made ${id} for ${address}, until ${expires.toISOString()}${
      uses === undefined ? "" : `, for ${uses === 1 ? "1 worker" : `${uses} workers`}`
    }.`,
    `Keep it secret: whoever has it can join as a worker${allowSubmit ? ", and submit tasks" : ""}.`,
  ];
  if (isLoopback(addressHostPort(address).host)) {
    lines.push("Other machines can't reach this address. For them, make a token with --address HOST.");
  }
  return `${lines.join("\n")}\n`;
}
