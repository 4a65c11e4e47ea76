/** Requests that add plugins to workers and nannies, or remove them. */

import { Pickled, type Serialized } from "../../msgpack/serialized.ts";
import { checkName, isRecord, type RawMessage, refuse } from "../types/field_validators.ts";
import { type Access, expecting, type Operation } from "../types/operation_table.ts";

/** The outcome of adding or removing a plugin. */
export type PluginReply =
  | { readonly status: "OK" }
  | {
    readonly status: "error";
    /** The error that the plugin threw; see `protocol/values/errors/remote_error.ts`. */
    readonly exception: Serialized;
  };

/** Returns the serialized plugin: a pickle for Python, or the output of `client/plugins.ts`. */
export function pluginBytes(message: RawMessage): Uint8Array {
  const { plugin: given } = message as { readonly plugin?: unknown };
  const bytes = given instanceof Pickled ? given.header["pickled-obj"] : given;
  return bytes instanceof Uint8Array ? bytes : refuse(message, "plugin", "a pickle");
}

const CONTROL: Access = { client: "administer", roles: ["scheduler"] };

const reply = expecting(
  "the outcome of a plugin request",
  (value): value is PluginReply =>
    isRecord(value) && (value["status"] === "OK" || value["status"] === "error"),
);

/** Request to add a plugin. */
export interface PluginAdd<Op extends string> {
  /** Operation name. */
  readonly op: Op;
  /** Name of the plugin, which replaces any plugin with the same name. */
  readonly name: string;
  readonly plugin: Uint8Array;
}

/** Request to remove a plugin. */
export type PluginRemove<Op extends string> = Omit<PluginAdd<Op>, "plugin">;

type Row<Request> = Omit<Operation<Request, PluginReply>, "op">;

/** Returns the row of the operation `op`, which adds a plugin. */
export function pluginAdd<const Op extends string>(op: Op): Row<PluginAdd<Op>> {
  const request = (message: RawMessage) => ({
    op,
    name: checkName(message, "name"),
    plugin: pluginBytes(message),
  });
  return { access: { ...CONTROL, leavesSandbox: true }, answer: "small", request, reply, mayWait: true };
}

/** Returns the row of the operation `op`, which removes a plugin. */
export function pluginRemove<const Op extends string>(op: Op): Row<PluginRemove<Op>> {
  const request = (message: RawMessage) => ({ op, name: checkName(message, "name") });
  return { access: CONTROL, answer: "small", request, reply, mayWait: true };
}
