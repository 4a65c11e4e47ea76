/** The messages of refusals by the TLS layer, which does not hand out the certificates that it refuses. */

/** The refusal of a server whose certificates the TLS layer did not hand out. */
export const UNVERIFIED_SERVER =
  /refused: its certificate can't be verified: .*is X\.509 v1, .* is malformed, a CA in its chain may not sign it, .*"client\.ts check" with this address tells which/;

/** The refusal of a peer whose chain is good and whose signature of the handshake is not. */
export const KEY_NOT_PROVED =
  /refused: its certificate leads to the CA in "tlsCaFile", but it did not prove that it has the private key/;
