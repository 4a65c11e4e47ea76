/** Finds where a MessagePack value ends, without decoding it. */

/** For tags from 0xc0 on: bytes of the number or length after the tag; -1 if Dask does not use the tag. */
// deno-fmt-ignore
const BYTES_AFTER_TAG: readonly number[] = [
  0, -1, 0, 0, // nil, unused, false, true
  1, 2, 4, // bin
  -1, -1, -1, // ext
  4, 8, 1, 2, 4, 8, 1, 2, 4, 8, // float, unsigned, signed
  -1, -1, -1, -1, -1, // fixext
  1, 2, 4, // str
  2, 4, 2, 4, // array, map
];

/** Whether `bytes` hold exactly one value. The contents of strings are not validated. */
export function isOneValue(bytes: Uint8Array): boolean { // hot: per task
  let at = 0;
  for (let pending = 1; pending > 0; pending--) {
    if (at >= bytes.length) return false;
    const tag = bytes[at++] as number;
    if (tag < 0x80 || tag >= 0xe0) continue;
    if (tag < 0xa0) pending += (tag & 0x0f) * (tag < 0x90 ? 2 : 1);
    else if (tag < 0xc0) at += tag & 0x1f;
    else {
      const behind = BYTES_AFTER_TAG[tag - 0xc0] as number;
      if (behind < 0 || at + behind > bytes.length) return false;
      const hasLength = tag <= 0xc6 || tag >= 0xd9;
      let length = 0;
      if (hasLength) { for (let i = 0; i < behind; i++) length = 256 * length + (bytes[at + i] as number); }
      at += behind;
      if (tag < 0xdc) at += length;
      else pending += tag < 0xde ? length : 2 * length;
    }
  }
  return at === bytes.length;
}
