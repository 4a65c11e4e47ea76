import { assertEquals, assertRejects } from "@std/assert";
import { loadConfig } from "../../runtime/config/load.ts";
import { Folder } from "../../tests/support/files/files.ts";
import { saveRevocation, withRevoked } from "./revocation_file.ts";

const ID = "token-0123456789ab";
const HEAD = "# tls: revoked: [no]\ndistributed:\n  comm:\n    tls: # mine\n";
const CA = "      ca-file: |\n        revoked: []\n";

const EDITS: Readonly<Record<string, readonly [before: string, after: string | undefined]>> = {
  "no list": [`${HEAD}# note\n${CA}`, `${HEAD}      revoked:\n        - "${ID}"\n# note\n${CA}`],
  "a block list": [
    `${HEAD}${CA}      revoked:\n      - 1f # Ann\n`,
    `${HEAD}${CA}      revoked:\n      - "${ID}"\n      - 1f # Ann\n`,
  ],
  "a flow list": [`${HEAD}      revoked: [1f] # Ann\n`, `${HEAD}      revoked: ["${ID}", 1f] # Ann\n`],
  "an empty list": [`${HEAD}${CA}      revoked: []`, `${HEAD}${CA}      revoked: ["${ID}"]`],
  "null": [`${HEAD}      revoked: null\n${CA}`, `${HEAD}      revoked: ["${ID}"]\n${CA}`],
  "no value": [`${HEAD}      revoked: # none\n${CA}`, `${HEAD}      revoked: # none\n      - "${ID}"\n${CA}`],
  "the id already": [`${HEAD}      revoked: [${ID}]\n`, `${HEAD}      revoked: [${ID}]\n`],
  "a byte order mark and CRLF": [
    "\ufeffdistributed.comm.tls:\r\n  ca-file: ca.pem\r\n",
    `\ufeffdistributed.comm.tls:\r\n  revoked:\r\n    - "${ID}"\r\n  ca-file: ca.pem\r\n`,
  ],
  "dotted keys": [
    "distributed.comm.tls.ca-file: ca.pem",
    `distributed.comm.tls.ca-file: ca.pem\ndistributed.comm.tls.revoked: ["${ID}"]\n`,
  ],
  "JSON": [
    '{"distributed": {"comm": {"tls": {"ca-file": "ca.pem"}}}}',
    `{"distributed": {"comm": {"tls": { "revoked": ["${ID}"],"ca-file": "ca.pem"}}}}`,
  ],
  "JSON with dotted keys": [
    '{"distributed.comm.tls.ca-file": "ca.pem"}',
    `{ "distributed.comm.tls.revoked": ["${ID}"],"distributed.comm.tls.ca-file": "ca.pem"}`,
  ],
  "a repeated key": [`${HEAD}      revoked: []\n      revoked: []\n`, undefined],
  "a value that is no list": [`${HEAD}      revoked: 1f\n`, undefined],
  "a syntax error": [`${HEAD}      revoked: [`, undefined],
};

for (const [name, [before, after]] of Object.entries(EDITS)) {
  Deno.test(`withRevoked ${after === undefined ? "refuses" : "keeps the rest of"} a file with ${name}`, () => {
    assertEquals(withRevoked(before, ID), after);
  });
}

const REVOKED = "distributed.comm.tls.revoked";

function configAt(folder: Folder, path: string, env: Readonly<Record<string, string>> = {}) {
  return loadConfig({ path, env: { DASK_ROOT_CONFIG: `${folder.path}/etc`, ...env } });
}

Deno.test("saveRevocation replaces the file behind a link, and keeps its mode", async () => {
  using folder = new Folder();
  const [real, link] = [folder.file("real/scheduler.yaml", HEAD + CA), `${folder.path}/link.yaml`];
  await Deno.chmod(real, 0o640);
  await Deno.symlink(real, link);
  assertEquals(await saveRevocation(configAt(folder, link), ID), link);
  assertEquals(configAt(folder, real).get(REVOKED), [ID]);
  assertEquals((await Deno.stat(real)).mode, 0o100640);
  assertEquals(Array.from(Deno.readDirSync(`${folder.path}/real`), ({ name }) => name), ["scheduler.yaml"]);
});

Deno.test("saveRevocation adds to the list that is in effect, and does not hide it by a second", async () => {
  using folder = new Folder();
  const own = folder.file("scheduler.yaml", HEAD + CA);
  const config = configAt(folder, own);
  const shared = folder.file("etc/revoked.yaml", `${REVOKED}: [1f]\n`); // added after the start
  assertEquals(await saveRevocation(config, ID), shared);
  assertEquals(configAt(folder, own).get(REVOKED), [ID, "1f"]);
});

Deno.test("saveRevocation says why it can't save, and changes nothing", async () => {
  using folder = new Folder();
  const path = folder.file("scheduler.yaml", HEAD + CA);
  const variable = "DASK_DISTRIBUTED__COMM__TLS__REVOKED";
  await assertRejects(
    () => saveRevocation(configAt(folder, path, { [variable]: "[]" }), ID),
    Error,
    variable,
  );
  const other = configAt(folder, folder.file("other.yaml", "distributed.scheduler.validate: true"));
  await assertRejects(() => saveRevocation(other, ID), Error, "no configuration file with TLS settings");
  await Deno.chmod(path, 0o400);
  await assertRejects(() => saveRevocation(configAt(folder, path), ID), Error, "it is read-only");
  assertEquals(await Deno.readTextFile(path), HEAD + CA);
});
