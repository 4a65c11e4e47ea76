/**
 * Requests that give plugins to workers and nannies, or take them away.
 *
 * @module
 */

import { Pickled, type Serialized } from "../../msgpack/serialized.ts";
import { checkName, isRecord, type RawMessage, refuse } from "../types/common.ts";
import { type Access, expecting, type Operation } from "../types/operations.ts";

/** What became of a plugin. */
export type PluginReply =
  | { readonly status: "OK" }
  | {
    readonly status: "error";
    /** What it threw; see `protocol/values/remote_error.ts`. */
    readonly exception: Serialized;
  };

/** The bytes of a plugin: a pickle for Python, or what `client/plugins.ts` makes. */
export function pluginBytes(message: RawMessage): Uint8Array {
  const { plugin: given } = message as { readonly plugin?: unknown };
  const bytes = given instanceof Pickled ? given.header["pickled-obj"] : given;
  return bytes instanceof Uint8Array ? bytes : refuse(message, "plugin", "a pickle");
}

const CONTROL: Access = { client: "administer", roles: ["scheduler"] };

const reply = expecting(
  "what became of a plugin",
  (value): value is PluginReply =>
    isRecord(value) && (value["status"] === "OK" || value["status"] === "error"),
);

/** Gives a plugin. */
export interface PluginAdd<Op extends string> {
  /** Operation. */
  readonly op: Op;
  /** It takes the place of a plugin with the same name. */
  readonly name: string;
  /** See {@linkcode pluginBytes}. */
  readonly plugin: Uint8Array;
}

/** Takes a plugin away. */
export type PluginRemove<Op extends string> = Omit<PluginAdd<Op>, "plugin">;

type Row<Request> = Omit<Operation<Request, PluginReply>, "op">;

/** Returns the row of the operation `op`, which adds a plugin. */
export function pluginAdd<const Op extends string>(op: Op): Row<PluginAdd<Op>> {
  const request = (message: RawMessage) => ({
    op,
    name: checkName(message, "name"),
    plugin: pluginBytes(message),
  });
  return { access: CONTROL, answer: "small", request, reply, mayWait: true };
}

/** Returns the row of the operation `op`, which removes a plugin. */
export function pluginRemove<const Op extends string>(op: Op): Row<PluginRemove<Op>> {
  const request = (message: RawMessage) => ({ op, name: checkName(message, "name") });
  return { access: CONTROL, answer: "small", request, reply, mayWait: true };
}
