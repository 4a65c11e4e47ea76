/**
 * Tells tests which layer refuses a malformed certificate or an X.509 v1 issuer.
 *
 * The TLS layer of Deno 2.9.6 accepts such a server, and this package then refuses it and names the fault.
 * That of Deno 2.9.10 refuses it itself and does not hand out the certificates, so the error can only list
 * the possible faults and refer to `client.ts check`.
 */

import { connect } from "node:tls";
import { concat, RawServer } from "./raw_tls.ts";
import { certificatePem, claim, NULL, OddCa } from "../pki/odd_certificates.ts";

/** Whether `node:tls` itself refuses a server whose certificate has trailing bytes. */
export const IS_TLS_STRICT: boolean = await refusesTrailingBytes();

/** The refusal of a server whose certificates the TLS layer did not hand out. */
export const UNVERIFIED_SERVER =
  /refused: its certificate can't be verified: .*is X\.509 v1, .* is malformed, a CA in its chain may not sign it, .*"client\.ts check" with this address tells which/;

/** The refusal of a peer whose chain is good and whose signature of the handshake is not. */
export const KEY_NOT_PROVED =
  /refused: its certificate leads to the CA in "tlsCaFile", but it did not prove that it has the private key/;

async function refusesTrailingBytes(): Promise<boolean> {
  const ca = await OddCa.make("probe-ca");
  const { cert, keys } = await ca.issue();
  await using server = new RawServer(claim([concat(cert, NULL)], keys));
  const trust = { ca: [certificatePem(ca.cert)], checkServerIdentity: () => undefined };
  const socket = connect({ ...trust, host: "127.0.0.1", port: server.port });
  socket.on("error", () => {}); // the refusal
  let isAccepted = false;
  socket.once("secureConnect", () => {
    isAccepted = true;
    socket.destroy();
  });
  await new Promise((resolve) => socket.once("close", resolve));
  return !isAccepted;
}
