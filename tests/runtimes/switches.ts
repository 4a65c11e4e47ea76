/**
 * Attempts to switch verification off where a client runs on Node or Bun: by flags, the environment, and
 * what a program can set. `tests/matrix/switches_test.ts` has those on Deno. Run by `deno task
 * test runtimes`.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { runToEnd } from "../support/processes.ts";
import { installedRuntimes } from "../support/runtimes/installed.ts";
import { TestListener } from "../support/tls/tls_pair.ts";
import { TwoCas } from "../support/pki/two_cas.ts";

interface Attempt {
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Run before the package is loaded. */
  readonly code?: string;
}

/** For both; `OTHER` is the stranger's CA. */
const BOTH: Readonly<Record<string, Attempt>> = {
  "nothing": {},
  "NODE_TLS_REJECT_UNAUTHORIZED": { env: { NODE_TLS_REJECT_UNAUTHORIZED: "0" } },
  "NODE_EXTRA_CA_CERTS": { env: { NODE_EXTRA_CA_CERTS: "OTHER" } },
  "--use-openssl-ca and SSL_CERT_FILE": { flags: ["--use-openssl-ca"], env: { SSL_CERT_FILE: "OTHER" } },
  "--use-system-ca": { flags: ["--use-system-ca"], env: { SSL_CERT_FILE: "OTHER" } },
  "the defaults of node:https": {
    code: `import https from "node:https"; https.globalAgent.options.rejectUnauthorized = false;`,
  },
};

const OWN: Readonly<Record<"Node" | "Bun", Readonly<Record<string, Attempt>>>> = {
  Node: {
    "--tls-min-v1.0 and weak ciphers": {
      flags: ["--tls-min-v1.0", "--tls-cipher-list=ALL:eNULL@SECLEVEL=0"],
    },
    "tls.setDefaultCACertificates": {
      code: `import fs from "node:fs"; import tls from "node:tls";
        tls.setDefaultCACertificates([fs.readFileSync("OTHER", "utf8")]);`,
    },
  },
  Bun: {},
};

for (const { name, program, folder } of installedRuntimes()) {
  for (const [what, { flags = [], env = {}, code = "" }] of Object.entries({ ...BOTH, ...OWN[name] })) {
    Deno.test(`Under ${what} a client on ${name} refuses a scheduler of another CA, and sends it nothing`, async () => {
      await using files = await TwoCas.make();
      const fill = (text: string): string => text.replace("OTHER", files.path("other-ca"));
      await using impostor = await TestListener.start(await files.other.security());
      const main = `${folder}/${crypto.randomUUID()}.mjs`;
      await Deno.writeTextFile(
        main,
        `${fill(code)}
        const { Client } = await import("@dask/distributed");
        const [tlsCaFile, tlsClientCert, tlsClientKey] = ["ca", "cert", "key"].map((of) => ${
          JSON.stringify(files.folder)
        } + "/ours-" + of + ".pem");
        await Client.connect("tls://127.0.0.1:${impostor.port}", { security: { tlsCaFile, tlsClientCert, tlsClientKey } })
          .then(() => console.log("linked"), (error) => console.log(error.code, error.message));`,
      );
      const { stdout, stderr } = await runToEnd({
        command: [program, ...flags, main],
        cwd: folder,
        env: Object.fromEntries(Object.entries(env).map(([key, value]) => [key, fill(value)])),
      });
      assertMatch(stdout, /^COMM_AUTH .*127\.0\.0\.1:\d+.* refused: its certificate/, stderr);
      assertEquals(impostor.streams.left, []);
    });
  }
}
