/**
 * The matrix of certificates for clients on Node and Bun: every kind, at either end of a connection to a
 * scheduler of this package and to OpenSSL. Run by `deno task test runtimes`.
 */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { Scheduler } from "../../mod.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { allCases, pairwise, titleOf } from "../support/matrix/cases.ts";
import { MatrixPki } from "../support/matrix/pki.ts";
import { Matrix } from "../support/matrix/run.ts";
import { runToEnd } from "../support/processes.ts";
import { installedRuntimes, withProgram } from "../support/runtimes/installed.ts";

const AGENT = new URL("../support/runtimes/agent.ts", import.meta.url);

for (const runtime of installedRuntimes()) {
  const party = runtime.name === "Node" ? "node" : "bun";

  Deno.test(`Connections of a client on ${runtime.name} with every kind of certificate and file have the outcome in the table`, async () => {
    const cases = allCases(false)
      .filter(({ parties, roles }) =>
        parties.dialler === "ours" && roles.dialler === "client" && roles.listener === "scheduler"
      )
      // OpenSSL with TLS 1.2, and Bun's TLS, refuse this usage themselves, and name no certificate.
      .filter(({ kind, version }) =>
        kind.name !== "key usage without digitalSignature" || (party === "node" && version === "1.3")
      )
      .map((one) => ({ ...one, parties: { ...one.parties, dialler: party } as const }));
    const chosen = Deno.env.has("DASK_WHOLE_MATRIX") ? cases : gateSample(pairwise(cases), 3);
    await using matrix = await Matrix.start(undefined, {
      [party]: [runtime.program, await withProgram(runtime, AGENT)],
    });
    const results = await matrix.run(chosen);
    assertEquals(results.length, chosen.length);
    assertEquals(
      results.flatMap(({ case: one, differences }) => differences.map((what) => `${titleOf(one)}: ${what}`)),
      [],
    );
  });

  Deno.test(`A client on ${runtime.name} connects to a scheduler whose intermediate CA is also in the client's own chain`, async () => {
    const folder = await Deno.makeTempDir({ prefix: "dask-chain-" });
    await using stack = new AsyncDisposableStack();
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const pki = await MatrixPki.make(folder, "ec");
    const [tlsCaFile, cert, key] = [pki.file("root"), pki.file("chain"), pki.key("leaf")];
    const security = { tlsCaFile, tlsSchedulerCert: cert, tlsSchedulerKey: key };
    const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, security }));
    const program = `${runtime.folder}/chain.mjs`;
    const options = { security: { tlsCaFile, tlsClientCert: cert, tlsClientKey: key } };
    await Deno.writeTextFile(
      program,
      `import { Client } from "@dask/distributed";
      const client = await Client.connect("${scheduler.address}", ${JSON.stringify(options)});
      console.log((await client.links())[0].tls.peer.name);
      await client.close();`,
    );
    const { stdout, stderr } = await runToEnd({ command: [runtime.program, program], cwd: runtime.folder });
    assertStringIncludes(stdout, "by-middle", stderr);
  });
}
