/** The error class of the MessagePack encoder and decoder. */

/** Bytes are not MessagePack in Dask's dialect, or a value can't be written in it. */
export class MsgpackError extends Error {
  /** Class name. */
  override readonly name = "MsgpackError";
}
