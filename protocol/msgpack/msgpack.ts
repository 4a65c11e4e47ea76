/** Encodes and decodes MessagePack in Dask's dialect. */

export { decodeMsgpack, Decoder, type PayloadSource } from "./decode.ts";
export { encodeMsgpack, Encoder } from "./encode.ts";
export { MsgpackError } from "./error.ts";
export { encodePlain } from "./plain_encode.ts";
