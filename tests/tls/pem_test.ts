/**
 * PEM in many forms, through every way of passing it to a role. Whatever Python's `ssl` loads works, and is
 * normalized for Deno; whatever it refuses is refused with the file, the block and the reason
 * (`tests/vectors/pem/generate.py`).
 */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { loadTlsContext, TlsContext } from "../../security/live/tls_context.ts";
import { SecurityError } from "../../security/material/errors.ts";
import type { Security } from "../../security/security.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import { openssl } from "../support/matrix/openssl.ts";
import { dialAs, TestListener } from "../support/tls/tls_pair.ts";
import { loadVectors } from "../support/protocol/vectors.ts";

type Kind = "ca" | "cert" | "key" | "crl";

interface PemVector {
  readonly id: string;
  readonly kind: Kind;
  readonly text: string;
  readonly loads: boolean;
}

const VECTORS = loadVectors("pem") as unknown as readonly PemVector[];
const FIELDS = { ca: "tlsCaFile", cert: "tlsClientCert", key: "tlsClientKey", crl: "tlsCrlFile" } as const;

function good(kind: Kind): string {
  return VECTORS.find(({ id }) => id === `${kind}: as it is`)?.text ?? "";
}

const GOOD = {
  tlsCaFile: good("ca"),
  tlsClientCert: good("cert"),
  tlsClientKey: good("key"),
  tlsSchedulerCert: good("cert"),
  tlsSchedulerKey: good("key"),
} satisfies Security;

/** What Deno gets, and what is revoked. */
async function loaded(security: Security): Promise<unknown> {
  const context = await loadTlsContext(security, "client");
  return [TlsContext.material(context), context.trust.revocation.lists.map(({ serials }) => serials)];
}

const REASON = /: block \d+ \(.*, line \d+\) |holds no .*: it must (be|contain) |does not belong/;

const folder = await Deno.makeTempDir({ prefix: "dask-pem-" });
globalThis.addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));

for (const kind of ["ca", "cert", "key", "crl"] as const) {
  Deno.test(`loadTlsContext reads PEM of "${FIELDS[kind]}" as OpenSSL does, from a file and from a string`, async () => {
    const expected = await loaded({ ...GOOD, [FIELDS[kind]]: good(kind) });
    const path = `${folder}/${kind}.pem`;
    for (const { id, text, loads } of VECTORS.filter((vector) => vector.kind === kind)) {
      await Deno.writeTextFile(path, text);
      for (const value of [path, text]) {
        const security = { ...GOOD, [FIELDS[kind]]: value };
        if (loads) {
          assertEquals(await loaded(security), expected, id);
          continue;
        }
        const { message } = await assertRejects(
          () => loaded(security),
          SecurityError,
          `"${FIELDS[kind]}"`,
          id,
        );
        assertMatch(message, REASON, id);
      }
    }
  });
}

/** A text that OpenSSL reads, and Deno doesn't. */
function odd(text: string): string {
  return `Made by hand\r\n${
    text.replaceAll("CERTIFICATE", "X509 CERTIFICATE").replaceAll("\n", "  \r\n").trimEnd()
  }`;
}

Deno.test("Connections work with PEM that Deno itself can't read, from files, configuration and a reload", async () => {
  const names = ["ca", "cert", "key", "crl"] as const;
  const at = (name: Kind) => `${folder}/odd-${name}.pem`;
  for (const name of names) await Deno.writeTextFile(at(name), odd(good(name)));
  const files = {
    tlsCaFile: at("ca"),
    tlsClientCert: at("cert"),
    tlsClientKey: at("key"),
    tlsSchedulerCert: at("cert"),
    tlsSchedulerKey: at("key"),
    tlsCrlFile: at("crl"),
  };
  await using listener = await TestListener.start(files);
  const stream = await dialAs(files, listener.port);
  const accepted = await listener.streams.next();
  assertEquals(accepted.tls?.peer.name, "CN=pem-role");
  await Promise.all([stream.close(), accepted.close()]);
  const expected = await loaded(files);
  const settings = {
    "ca-file": at("ca"),
    "crl-file": odd(good("crl")),
    client: { cert: at("cert"), key: odd(good("key")) },
  };
  const config = new Config([{ source: "test", settings: { distributed: { comm: { tls: settings } } } }]);
  const { context } = await loadCommOptions(undefined, "client", config);
  assert(context !== undefined);
  const material = () => [
    TlsContext.material(context),
    context.trust.revocation.lists.map(({ serials }) => serials),
  ];
  assertEquals(material(), expected);
  await context.reload(GOOD);
  await context.reload(files);
  assertEquals(material(), expected);
});

Deno.test("loadTlsContext honours the trust settings of a TRUSTED CERTIFICATE", async () => {
  await Deno.writeTextFile(`${folder}/ca.pem`, good("ca"));
  const trusting = async (...settings: readonly string[]): Promise<Security> => {
    const tlsCaFile = await openssl("x509", "-in", `${folder}/ca.pem`, "-trustout", ...settings);
    return { ...GOOD, tlsCaFile };
  };
  for (const settings of [["-addtrust", "clientAuth"], ["-addreject", "serverAuth"]]) {
    const clientsOnly = await trusting(...settings);
    await using listener = await TestListener.start(clientsOnly);
    const stream = await dialAs(GOOD, listener.port); // a client, which the listener trusts
    await (await listener.streams.next()).close();
    await stream.close();
    const reason = /"CN=pem-ca" of "tlsCaFile", which is not trusted for servers by its trust settings/;
    assertMatch(
      (await assertRejects(() => dialAs(clientsOnly, listener.port), TlsRefusedError)).message,
      reason,
    );
    (await listener.streams.next()).abort();
  }
});
