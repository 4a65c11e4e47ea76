/** `dask certs --issuers`: adds the issuers for joining by token to a folder, or replaces them. */

import { shellWord } from "../../internal/shell_word.ts";
import { type IssuerPairs, makeIssuers } from "../../security/join/issuers.ts";
import { idIn } from "../../security/join_ids.ts";
import type { CertificateAuthority } from "../../security/material/certificate_authority.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { commandLine } from "../program/command_name.ts";
import { printText } from "../program/run_as_process.ts";
import { authorityOf, filesOf, type NewFile, path, readText, writeFiles } from "./certificate_folder.ts";
import { certificateIn, hasIssuers, isRoleConfig, ISSUERS, withIssuers } from "./role_config_file.ts";

/** Creates issuers below `authority`, and returns them with their files. */
export async function issuersOf(
  authority: CertificateAuthority,
): Promise<{ readonly pairs: IssuerPairs; readonly files: readonly NewFile[] }> {
  const pairs = await makeIssuers({ cert: authority.cert, key: await authority.key() });
  return {
    pairs,
    files: [...filesOf("worker-issuer", pairs.worker), ...filesOf("token-issuer", pairs.token)],
  };
}

/** Writes new issuers into `folder` and its `scheduler.yaml`. Only `force` replaces earlier ones. */
export async function createIssuers(folder: string, force: boolean): Promise<void> {
  const before = await readText(folder, "scheduler.yaml") ?? "";
  const earlier = certificateIn(before, "worker-issuer") ?? await readText(folder, "worker-issuer.pem");
  if (!force && (earlier !== undefined || hasIssuers(before))) {
    throw new Error(`Cannot make issuers in "${folder}": it has some already; add --force to replace them`);
  }
  const { pairs, files } = await issuersOf(await authorityOf(folder, 1));
  const text = isRoleConfig(before) ? withIssuers(before, pairs) : undefined;
  await writeFiles(folder, files, force);
  if (text !== undefined) await writeFiles(folder, [{ name: "scheduler.yaml", text, isSecret: true }], true);

  const lines = [`Made the issuers for joining by token in ${folder} (${pairs.id}).`];
  const old = issuerIdOf(earlier);
  if (old !== undefined) {
    lines.push(
      "Earlier tokens no longer work, and their workers can't renew: let them join again.",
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
