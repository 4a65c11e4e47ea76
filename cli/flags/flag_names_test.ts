import { assertEquals } from "@std/assert";
import { withFlagNames } from "./flag_names.ts";

Deno.test("withFlagNames names a Security field by the flag or setting that the user gave", () => {
  const text = '"tlsClientKey" file "a.key" does not belong to "tlsClientCert" file "a.pem"';
  const flags = '--tls-key file "a.key" does not belong to --tls-cert file "a.pem"';
  assertEquals(withFlagNames(text, ["status", "--tls-cert", "a.pem", "--tls-key=a.key"]), flags);
  assertEquals(withFlagNames(text, ["--tls-cert=a.pem"]), flags, "so there is no key in the configuration");
  assertEquals(
    withFlagNames('"tlsClientKey" without "tlsClientCert"', ["--tls-key=a"]),
    "--tls-key without --tls-cert",
  );
  const settings = 'distributed.comm.tls.client.key file "a.key" does not belong to ' +
    'distributed.comm.tls.client.cert file "a.pem"';
  assertEquals(withFlagNames(text, ["--tls-ca-file", "ca.pem"]), settings);
  assertEquals(
    withFlagNames('"tlsMinVersion" and "requireEncryption"', []),
    "--tls-min-version and --require-encryption",
  );
  assertEquals(
    withFlagNames('Cannot read "tls://127.0.0.1:1", "tlsRevoked"', []),
    'Cannot read "tls://127.0.0.1:1", "tlsRevoked"',
  );
});
