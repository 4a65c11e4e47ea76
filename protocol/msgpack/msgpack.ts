/**
 * Encodes and decodes MessagePack in Dask's dialect.
 *
 * @module
 */

export { decodeMsgpack, Decoder, type PayloadSource } from "./msgpack_decode.ts";
export { encodeMsgpack, Encoder } from "./msgpack_encode.ts";
export { MsgpackError } from "./msgpack_error.ts";
export { encodePlain } from "./plain_encode.ts";
