/**
 * Finds the environment variables that a function's own code reads by a literal name, and that this program
 * has. Their names are sent, so that a worker which lacks one fails the task, instead of giving another
 * result.
 */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { bodiesIn, classRows } from "../../../protocol/messages/functions/call_layout.ts";
import { fieldsOfBody } from "../../../protocol/messages/functions/function_name.ts";
import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import { variantsBy } from "../common/body_hash.ts";
import { shareSite } from "../program/call_sites.ts";
import type { NamedFunctionBody } from "./source_body.ts";

/**
 * `env.get("A")`, `env.has("A")`, `env.A`, `env["A"]`, `"A" in env` and `{ A, B } = env`, also in `Deno` or
 * `process`.
 */
const READ =
  /\benv(?:\??\.(?:get|has)\(\s*["'`]|\??\.|\[["'`])(\w+)|["'](\w+)["']\s+in\s+[\w.]*env\b|\{([^{}]*)\}\s*=\s*[\w.]*env\b/g;
const WRITE = /\benv(?:\.(?:set|delete)\(\s*["'`](\w+)|(?:\.|\[["'`])(\w+)["'`\]]*\s*(?:\?\?|\|\|)?=(?!=))/g;

const names = new WeakMap<Uint8Array, readonly string[]>();
const withNames = variantsBy((list: string) => ({ env: list.split(" ") }));

/** Adds the field `env` to a body, if it needs one. */
export function withEnvironment(plain: NamedFunctionBody): NamedFunctionBody { // hot: per task
  let read = names.get(plain.body);
  if (read === undefined) {
    read = namesIn(sourcesOf(plain.body).join("\n")).filter((variable) =>
      runtime.may({ name: "env", variable })
    );
    names.set(plain.body, read);
  }
  const present = read.length === 0 ? read : read.filter((name) => runtime.variable(name) !== undefined);
  if (present.length === 0) return plain;
  const made = { ...withNames(plain, present.join(" ")), code: plain.code ?? plain };
  shareSite(made.hash, plain.hash);
  return made;
}

/** Returns the program's own code in a body. The steps of a fused or cached task have their own field. */
function sourcesOf(body: Uint8Array): unknown[] {
  const { source = "", texts, links, specifiers, kind, bodies, classes } = fieldsOfBody(body);
  const ofImports = Array.isArray(specifiers) ? specifiers.map(([, , target]) => target.texts) : [];
  const files = [texts, ...ofImports].filter(isRecord).flatMap(Object.values);
  const inner = [...bodiesIn(kind === "member" ? bodies : links), ...classRows(classes).flatMap(bodiesIn)];
  return [source, ...files, ...inner.flatMap(sourcesOf)];
}

/** A variable that the code also sets is its own affair. */
function namesIn(code: string): string[] {
  const read = code.matchAll(READ).flatMap(([, member, tested, pattern]) =>
    pattern?.match(/(?<=(?:^|,)\s*)\w+/g) ?? [member ?? tested ?? ""]
  );
  const written = new Set(code.matchAll(WRITE).map(([, argument, member]) => argument ?? member));
  return [...new Set(read)].filter((name) => name !== "" && !written.has(name)).sort();
}
