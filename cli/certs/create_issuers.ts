/** `dask certs --issuers`: adds the issuers for joining by token to a folder, or replaces them. */

import { shellWord } from "../../internal/shell_word.ts";
import { type IssuerPairs, makeIssuers } from "../../security/join/issuers.ts";
import { idIn } from "../../security/join_ids.ts";
import type { Pair } from "../../security/material/certificate_authority.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { commandLine } from "../program/command_name.ts";
import { printText } from "../program/run_as_process.ts";
import { filesOf, type NewFile, path, readText, writeFiles } from "./certificate_folder.ts";
import { certificateIn, hasIssuers, isRoleConfig, ISSUERS, withIssuers } from "./role_config_file.ts";

/** Creates issuers for the CA `ca`, which is PEM, and returns them with their files. */
export async function issuersOf(
  ca: string,
): Promise<{ readonly pairs: IssuerPairs; readonly files: readonly NewFile[] }> {
  const pairs = await makeIssuers(ca);
  return {
    pairs,
    files: [...filesOf("worker-issuer", pairs.worker), ...filesOf("token-issuer", pairs.token)],
  };
}

/** Returns the worker issuer of `folder`, which also signs the certificates of observers. */
export async function workerIssuerIn(folder: string): Promise<Pair> {
  const [cert, key] = [
    await readText(folder, "worker-issuer.pem"),
    await readText(folder, "worker-issuer.key"),
  ];
  if (cert !== undefined && key !== undefined) return { cert, key };
  throw new Error(
    `Cannot make a certificate that may only observe in "${folder}": Python's workers would obey one from the ` +
      "CA, so it is signed with worker-issuer.pem and worker-issuer.key, which are missing. Add them with --issuers",
  );
}

/** Writes new issuers into `folder` and its `scheduler.yaml`. Only `force` replaces earlier ones. */
export async function createIssuers(folder: string, force: boolean): Promise<void> {
  const before = await readText(folder, "scheduler.yaml") ?? "";
  const earlier = certificateIn(before, "worker-issuer") ?? await readText(folder, "worker-issuer.pem");
  if (!force && (earlier !== undefined || hasIssuers(before))) {
    throw new Error(`Cannot make issuers in "${folder}": it has some already; add --force to replace them`);
  }
  const ca = await readText(folder, "ca.pem");
  if (ca === undefined) {
    throw new Error(
      `Cannot make issuers in "${folder}": it has no ca.pem; make a CA first, without --issuers`,
    );
  }
  const { pairs, files } = await issuersOf(ca);
  const text = isRoleConfig(before) ? withIssuers(before, pairs) : undefined;
  await writeFiles(folder, files, force);
  if (text !== undefined) await writeFiles(folder, [{ name: "scheduler.yaml", text, isSecret: true }], true);

  const lines = [`Made the issuers for joining by token in ${folder} (${pairs.id}).`];
  const old = issuerIdOf(earlier);
  if (old !== undefined) {
    lines.push(
      "Earlier tokens, their workers and certificates with --access observe no longer work: let the workers",
      "join again, and renew those certificates.",
      `If an earlier key has leaked, add ${old} to "revoked" in the scheduler's configuration.`,
    );
  }
  const at = path(folder);
  if (text === undefined) {
    lines.push("Give them to the scheduler, under distributed.comm.tls in its configuration:", "");
    for (const name of ISSUERS) {
      lines.push(
        `  ${name}: { cert: ${JSON.stringify(at(`${name}.pem`))}, key: ${
          JSON.stringify(at(`${name}.key`))
        } }`,
      );
    }
  } else {
    lines.push("They are in scheduler.yaml: copy it to the scheduler, which needs no restart.", "");
    lines.push(`  ${commandLine("token")} --config ${shellWord(at("scheduler.yaml"))} --output token`);
  }
  printText(`${lines.join("\n")}\n`);
}

function issuerIdOf(pem: string | undefined): string | undefined {
  try {
    return pem === undefined ? undefined : idIn(parseCertificate(pem), "worker-issuer");
  } catch {
    return undefined; // replacing a damaged issuer must work
  }
}
