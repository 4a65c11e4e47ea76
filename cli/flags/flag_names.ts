/** Rewrites the names of `Security` fields in messages as the matching command-line flags or settings. */

import { settingOf } from "../../security/from_config.ts";

/** Flag of each `Security` field that does not depend on the role. */
const FLAGS: Readonly<Record<string, string>> = {
  tlsCaFile: "--tls-ca-file",
  tlsCiphers: "--tls-ciphers",
  tlsMinVersion: "--tls-min-version",
  tlsMaxVersion: "--tls-max-version",
  tlsCrlFile: "--tls-crl-file",
  requireEncryption: "--require-encryption",
};

/**
 * Replaces field names in `text` by flags, such as `"tlsClientKey"` by `--tls-key`. If the flag is not in
 * `args`, the value came from the configuration, so the name of the setting is used instead.
 */
export function withFlagNames(text: string, args: readonly string[]): string {
  const isGiven = (flag: string) => args.some((arg) => arg === flag || arg.startsWith(`${flag}=`));
  return text.replace(/"((?:tls|requireEncryption)\w*)"/g, (quoted, field: string) => {
    const [, part] = /^tls(?:Client|Scheduler|Worker)(Cert|Key)$/.exec(field) ?? [];
    const flag = part === undefined ? FLAGS[field] : `--tls-${part.toLowerCase()}`;
    // If `--tls-cert` or `--tls-key` was given, name both fields by their flags, because the certificate and
    // its key then both come from the command line.
    const typed = part === undefined ? [flag] : ["--tls-cert", "--tls-key"];
    const isTyped = typed.some((flag) => flag !== undefined && isGiven(flag));
    return (isTyped ? flag : settingOf(field)) ?? flag ?? quoted;
  });
}
