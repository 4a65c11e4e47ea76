/** What `client.ts check` reports for every kind of certificate, at either end of a connection. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { checkConnection } from "../../cli/commands/check_connection.ts";
import { formatAddress } from "../../comm/core/address.ts";
import { Scheduler } from "../../mod.ts";
import { loadTlsContext } from "../../security/live/tls_context.ts";
import type { Security } from "../../security/security.ts";
import { forgedKey } from "../support/pki/pki.ts";
import { KEY_NOT_PROVED } from "../support/tls/refusal_messages.ts";
import { holdingOf } from "../support/matrix/cases.ts";
import { KINDS } from "../support/matrix/expected.ts";
import type { End, Kind } from "../support/matrix/kind.ts";
import { writeFiles } from "../support/matrix/files.ts";
import { Parties } from "../support/matrix/parties.ts";
import { MatrixPki } from "../support/matrix/pki.ts";

/**
 * What is said where the peer holds it, and where the own side does. Absent: that side can't start with it.
 */
const SAID: Readonly<Record<string, Readonly<Partial<Record<End, RegExp>>>>> = {
  "no certificate": {},
  "other CA": {
    listener:
      /^This client refuses "tls:.*": its certificate "O=matrix,CN=by-other.*" is signed by "O=matrix,CN=other-ca.*", which is not in/,
    dialler:
      /Check this client's own certificate first: certificate "O=matrix,CN=by-other.*" is signed by "O=matrix,CN=other-ca.*", which is not in/,
  },
  "chain, incomplete": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=by-middle.*" is signed by "O=matrix,CN=middle.*", which is not in "tlsCaFile" and was not sent along/,
    dialler:
      /Check this client's own .* is signed by "O=matrix,CN=middle.*", which is not in "tlsCaFile" and was not sent along/,
  },
  "self-signed": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=self-signed.*" is self-signed, and not in "tlsCaFile"/,
    dialler: /Check this client's own .* "O=matrix,CN=self-signed.*" is self-signed, and not in "tlsCaFile"/,
  },
  "expired": {
    listener: /refuses .*: its certificate "O=matrix,CN=expired.*" has expired on \d{4}-.*, and now is/,
  },
  "not yet valid": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=not-yet.*" is not valid before .*: compare the clocks/,
  },
  "key usage without digitalSignature": {
    dialler:
      /Check this client's own .* "O=matrix,CN=no-handshakes" may not sign handshakes: its key usage lacks/,
  },
  "wrong key usage": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=client-only.*" may not be used as a server's: its extended key usage is a client's only/,
    dialler:
      /Check this client's own .* "O=matrix,CN=server-only.*" may not be used as a client's: its extended key usage is a server's only/,
  },
  "v1 leaf": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=v1-leaf.*" is X\.509 v1, which is refused: make a v3 one/,
  },
  "v1 intermediate": {
    listener:
      /refuses .*: .* is signed by "O=matrix,CN=v1-middle.*", which is X\.509 v1, which cannot be marked as a CA/,
  },
  "path length": {
    listener:
      /refuses .*: .* has "O=matrix,CN=sub.*" above it, which is signed by "O=matrix,CN=short-middle.*", which may have no CA below it/,
    dialler:
      /Check this client's own .* signed by "O=matrix,CN=short-middle.*", which may have no CA below it \(path length\)/,
  },
  "CA:FALSE issuer": {
    listener: /refuses .*: .* is signed by "O=matrix,CN=no-ca.*", which is not a CA \(CA:FALSE\)/,
    dialler: /Check this client's own .* is signed by "O=matrix,CN=no-ca.*", which is not a CA \(CA:FALSE\)/,
  },
  "forged key": {
    listener: /refused: its certificate leads to the CA in "tlsCaFile", but it did not prove that it has the/,
  },
  "forged key, v1": {
    listener: KEY_NOT_PROVED,
  },
  "other CA of the same name": {
    listener:
      /refuses .*: its certificate "O=matrix,CN=by-namesake" names "O=matrix,CN=root" as its issuer, but the CA in "tlsCaFile" did not sign it/,
    dialler:
      /Check this client's own .* "O=matrix,CN=by-namesake" names "O=matrix,CN=root" as its issuer, but the CA in "tlsCaFile" did not sign it/,
  },
  "expired CA in the chain": {
    listener: /refuses .*: .* is signed by "O=matrix,CN=old-middle", which has expired on/,
    dialler: /Check this client's own .* is signed by "O=matrix,CN=old-middle", which has expired on/,
  },
  "revoked by list": {
    listener: /refused: its certificate "O=matrix,CN=revoked" is revoked by its CA \(serial/,
    dialler:
      /closed the connection 3 times between TLS and its first message .* revoked, .*; its log has the reason/,
  },
  "revoked by fingerprint": {
    listener: /refused: its certificate "O=matrix,CN=revoked" is revoked by "tlsRevoked" \(serial/,
    dialler:
      /closed the connection 3 times between TLS and its first message .* revoked, .*; its log has the reason/,
  },
  "revoked CA in the chain": {
    listener: /refused: .* \(of the CA "O=matrix,CN=middle" above it\) is revoked by its CA \(serial/,
    dialler:
      /closed the connection 3 times between TLS and its first message .* revoked, .*; its log has the reason/,
  },
};

const REFUSED: readonly Kind[] = KINDS.filter(({ refused }) => refused !== undefined);

async function withPki(use: (pki: MatrixPki) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dask-check-" });
  try {
    const pki = await MatrixPki.make(folder, "ec");
    await writeFiles(pki, "ec");
    for (const name of ["good", "v1-leaf"]) {
      await Deno.writeTextFile(
        pki.key(`forged-${name}`),
        await forgedKey(await Deno.readTextFile(pki.file(name))),
      );
    }
    await use(pki);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function paths(pki: MatrixPki, kind: Kind, end: End): { ca: string; cert?: string; key?: string } {
  const { cert, key, ca = "root" } = holdingOf(kind, end);
  return {
    ca: pki.file(ca),
    ...cert !== undefined && { cert: pki.file(cert) },
    ...key !== undefined && { key: pki.key(key === "forged" ? `forged-${cert}` : key) },
  };
}

/** What the end has that is to refuse it. */
function judging(pki: MatrixPki, { judge }: Kind, role: "Client" | "Scheduler"): Security {
  return {
    tlsCaFile: pki.file("root"),
    [`tls${role}Cert`]: pki.file("good"),
    [`tls${role}Key`]: pki.key("leaf"),
    ...judge?.crl !== undefined && { tlsCrlFile: pki.list(judge.crl) },
    ...judge?.revoked !== undefined &&
      { tlsRevoked: [Deno.readTextFileSync(pki.fingerprint(judge.revoked)).trim()] },
  };
}

Deno.test("Every kind of refused certificate has an expected message", () => {
  for (const { name } of REFUSED) assert(Object.hasOwn(SAID, name), name);
});

Deno.test("check says what is wrong with the peer's certificate", async (t) => {
  await withPki(async (pki) => {
    await using parties = new Parties(undefined);
    for (const [id, kind] of REFUSED.entries()) {
      const said = SAID[kind.name]?.listener;
      if (said === undefined) continue;
      await t.step(kind.name, async () => {
        const held = paths(pki, kind, "listener");
        const context = await loadTlsContext(judging(pki, kind, "Client"), "client");
        const listening = await parties.listen("openssl", {
          id,
          role: "scheduler",
          whom: "client",
          version: "1.3",
          value: "",
          inMemory: false,
          ...held,
        });
        try {
          const address = formatAddress("tls", "127.0.0.1", listening.port ?? 0);
          const { failure, lines } = await checkConnection({
            address,
            commOptions: { context },
            timeoutMs: 60_000,
          });
          assertMatch(failure ?? "", said);
          assert(lines.some(([what]) => what === "peer's certificate"));
        } finally {
          await listening.close();
        }
      });
    }
  });
});

Deno.test("check says what is wrong with the client's own certificate", async (t) => {
  await withPki(async (pki) => {
    for (const kind of REFUSED) {
      const { ca, cert, key } = paths(pki, kind, "dialler");
      if (cert === undefined || key === undefined || kind.name.startsWith("forged")) continue;
      await t.step(kind.name, async () => {
        const loading = loadTlsContext({ tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key }, "client");
        const said = SAID[kind.name]?.dialler;
        if (kind.start !== undefined) {
          // It ends before there is a link to check.
          assertEquals(said, undefined);
          assertMatch(await loading.then(() => "", (error) => String(error.message)), kind.start);
          return;
        }
        const context = await loading;
        await using scheduler = await Scheduler.start({
          host: "127.0.0.1",
          port: 0,
          security: judging(pki, kind, "Scheduler"),
        });
        const { failure } = await checkConnection({
          address: scheduler.address,
          commOptions: { context },
          timeoutMs: 60_000,
        });
        assertMatch(failure ?? "", said ?? /never/);
      });
    }
  });
});
