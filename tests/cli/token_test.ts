/** `dask token`, and the issuers that `dask certs` makes for it. */

import { assert, assertEquals, assertMatch, assertNotEquals, assertStringIncludes } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { loadConfig } from "../../mod.ts";
import { makeRequest } from "../../security/join/certificate_request.ts";
import { signRequest } from "../../security/join/sign_request.ts";
import { decodeToken } from "../../security/join/token.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";

const ENTRY = new URL("../../dask.ts", import.meta.url).href;

function dask(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  return runToEnd({
    command: [Deno.execPath(), "run", "--no-prompt", "--allow-read", "--allow-write", ENTRY, ...args],
  });
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await dask(...args);
  assertEquals(code, 0, stderr);
  return stdout;
}

async function fails(code: number, why: string, ...args: string[]): Promise<void> {
  const ran = await dask(...args);
  assertEquals([ran.code, ran.stdout], [code, ""], ran.stderr);
  assertStringIncludes(ran.stderr, why);
}

/** Returns what the scheduler of the file `path` signs for a token; undefined if it refuses the token. */
async function signedFor(path: string, text: string): Promise<string | undefined> {
  const { context } = await loadCommOptions(undefined, "scheduler", loadConfig({ path, env: {} }));
  assert(context !== undefined);
  const { cert, id } = decodeToken(text);
  const verdict = context.trust.admit(
    [parseCertificate(cert)],
    { now: new Date(), purpose: "client" },
    { acceptsTokens: true },
  );
  if ("kind" in verdict || verdict.joined === undefined) return undefined;
  return (await signRequest(context, verdict.joined, (await makeRequest(id)).request, 3_600_000)).workerCert;
}

/** Removes the issuers from a folder, which makes it one of an earlier release. */
function removeIssuers({ path }: Folder): string {
  for (const name of ["worker-issuer", "token-issuer"]) {
    for (const type of ["pem", "key"]) Deno.removeSync(`${path}/${name}.${type}`);
  }
  return Deno.readTextFileSync(`${path}/scheduler.yaml`).replaceAll(/^ {6}\w+-issuer:\n(?: {8}.*\n)+/gm, "");
}

Deno.test("dask token writes a private file, for certificates that pass OpenSSL's strict checks", async () => {
  using folder = new Folder();
  const [config, output] = [`${folder.path}/scheduler.yaml`, folder.file("token", "")];
  assertStringIncludes(
    await succeeds("certs", folder.path, "--address", "10.0.0.5:9000"),
    "worker --join token",
  );
  const before = Date.now();
  const { code, stdout, stderr } = await dask("token", "--config", config, "--output", output);
  assertEquals([code, stdout, Number(Deno.statSync(output).mode) & 0o777], [0, "", 0o600], stderr);
  const text = Deno.readTextFileSync(output);
  const { id, address, expires, allowSubmit } = decodeToken(text);
  assertEquals([address, allowSubmit], ["tls://10.0.0.5:9000", false]);
  const made = expires.getTime() - 3_600_000;
  assert(made >= before - 1000 && made <= Date.now());
  assertMatch(stderr, new RegExp(`^Made ${id} for ${address}, until .*\nKeep it secret.*\n$`));

  const chain = folder.file("joined.pem", await signedFor(config, text) ?? "");
  const verify = ["openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-untrusted", chain] as const;
  const verifyBy = (ca: string) =>
    runToEnd({ command: [...verify, "-CAfile", `${folder.path}/${ca}`, chain] });
  const [byIssuer, byCa] = [await verifyBy("worker-issuer.pem"), await verifyBy("ca.pem")];
  assertEquals([byIssuer.code, byCa.code], [0, 2], byIssuer.stderr);
  for (const role of ["worker", "client"]) {
    assert(!Deno.readTextFileSync(`${folder.path}/${role}.yaml`).includes("-issuer:"));
  }

  await succeeds(
    "token",
    "--config",
    config,
    "--output",
    output,
    "--ttl",
    "2d",
    "--allow-submit",
    "--address",
    "head",
  );
  const next = decodeToken(Deno.readFileSync(output));
  assertEquals([next.address, next.allowSubmit], ["tls://head:9000", true]);
  assert(next.expires.getTime() > before + 47 * 3_600_000);
});

Deno.test("dask token explains a loopback address, refuses bad flags, and overwrites no other file", async () => {
  using folder = new Folder();
  await succeeds("certs", folder.path);
  const config = `${folder.path}/scheduler.yaml`;
  const [token, text] = [["token", "--config", config], Deno.readTextFileSync(config)];
  const printed = await dask(...token);
  assertMatch(printed.stdout, /^dasktoken1_[\w-]+\n$/);
  assertStringIncludes(printed.stderr, "Other machines can't reach this address");
  const revoked = `${text}      revoked: [${
    /issuer-\w+/.exec(parseCertificate(decodeToken(printed.stdout).cert).issuer.join())
  }]\n`;
  await Promise.all([
    fails(2, "workers can't connect to", ...token, "--address", "0.0.0.0"),
    fails(2, "--ttl must be at least 1s", ...token, "--ttl", "0s"),
    fails(2, "--ttl 36500d lasts longer than the token issuer", ...token, "--ttl", "36500d"),
    fails(2, "--uses must be", ...token, "--uses", "0"),
    fails(2, "give --config", "token", "--config", `${folder.path}/worker.yaml`),
    fails(1, "it exists, and is not a token", ...token, "--output", config),
    fails(1, "issuers are revoked", "token", "--config", folder.file("revoked.yaml", revoked)),
  ]);
  assertEquals(Deno.readTextFileSync(config), text);
});

Deno.test("dask certs --issuers adds issuers to an older folder, keeps its settings, and replaces them only by force", async () => {
  using folder = new Folder();
  await succeeds("certs", folder.path);
  const old = `${removeIssuers(folder)}      revoked: ["0A"] # leaked\n`;
  const config = folder.file("scheduler.yaml", old.replaceAll("\n", "\r\n"));
  await fails(1, "certs FOLDER --issuers", "token", "--config", config);

  await succeeds("certs", folder.path, "--issuers");
  assertEquals(Number(Deno.statSync(config).mode) & 0o777, 0o600);
  const first = await succeeds("token", "--config", config);
  assertNotEquals(await signedFor(config, first), undefined);
  await fails(1, "add --force", "certs", folder.path, "--issuers");
  await fails(2, "--days does not apply", "certs", folder.path, "--issuers", "--days", "3");
  await fails(
    2,
    "name of an issuer",
    "certs",
    folder.path,
    "--pair",
    "token-issuer",
    "--role",
    "client",
    "--force",
  );

  assertMatch(await succeeds("certs", folder.path, "--issuers", "--force"), /add issuer-\w+ to "revoked"/);
  assertEquals(await signedFor(config, first), undefined);
  assertNotEquals(await signedFor(config, await succeeds("token", "--config", config)), undefined);
  assertEquals(removeIssuers(folder), old);
});

Deno.test("dask certs --force keeps tokens when it renews the scheduler, and gives a new CA issuers only if the old had some", async () => {
  using folder = new Folder();
  await succeeds("certs", folder.path);
  const config = `${folder.path}/scheduler.yaml`;
  const first = await succeeds("token", "--config", config);
  await succeeds("certs", folder.path, "--pair", "scheduler", "--force");
  const key = loadConfig({ path: config, env: {} }).text("distributed.comm.tls.scheduler.key");
  assertEquals(key, Deno.readTextFileSync(`${folder.path}/scheduler.key`));
  assertNotEquals(await signedFor(config, first), undefined);

  await succeeds("certs", folder.path, "--force");
  assertNotEquals(await signedFor(config, await succeeds("token", "--config", config)), undefined);
  folder.file("scheduler.yaml", removeIssuers(folder));
  await succeeds("certs", folder.path, "--force");
  await fails(1, "has no issuers", "token", "--config", config);
});

Deno.test("dask certs --issuers leaves a scheduler.yaml of the user's alone, and prints the settings to add", async () => {
  using folder = new Folder();
  await succeeds("certs", folder.path);
  removeIssuers(folder);
  const at = (name: string) => JSON.stringify(`${folder.path}/${name}`);
  const own = `distributed:\n comm:\n  tls:\n    ca-file: ${at("ca.pem")}\n` +
    `    scheduler: { cert: ${at("scheduler.pem")}, key: ${at("scheduler.key")} }\n`;
  const config = folder.file("scheduler.yaml", own);
  const settings = (await succeeds("certs", folder.path, "--issuers")).match(/^ {2}\w+-issuer: .*\n/gm) ?? [];
  assertEquals(Deno.readTextFileSync(config), own);
  folder.file("scheduler.yaml", own + settings.map((line) => `  ${line}`).join(""));
  await fails(2, "give --address", "token", "--config", config);
  assertNotEquals(
    await signedFor(config, await succeeds("token", "--config", config, "--address", "head")),
    undefined,
  );
});
