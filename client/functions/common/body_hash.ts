/** The content hash that identifies a serialized function. */

import { createHash } from "node:crypto";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import type { FunctionBody } from "../../state/stimulus.ts";

/** Returns the SHA-256 of a serialized function, in hexadecimal. */
export function bodyHash(body: Uint8Array): FunctionHash {
  return createHash("sha256").update(body).digest("hex") as FunctionHash;
}

/** Returns a copy of a serialized function with these fields changed. An undefined field is removed. */
export function withFields<Body extends FunctionBody>(given: Body, fields: object): Body {
  const body = encodeMsgpack({ ...decodeMsgpack(given.body) as object, ...fields });
  return { ...given, body, hash: bodyHash(body) };
}

/**
 * Returns a function like {@linkcode withFields}, which remembers its latest result for the bytes of each
 * body.
 *
 * @param fieldsOf Returns the fields for a setting.
 */
export function variantsBy<Setting>(
  fieldsOf: (setting: Setting) => object,
): <Body extends FunctionBody>(given: Body, setting: Setting) => Body {
  const latest = new WeakMap<Uint8Array, readonly [Setting, FunctionBody]>();
  return (given, setting) => { // hot: per task
    let known = latest.get(given.body);
    if (known === undefined || known[0] !== setting) {
      const { body, hash } = withFields(given, fieldsOf(setting));
      latest.set(given.body, known = [setting, { body, hash }]);
    }
    return { ...given, ...known[1] };
  };
}
