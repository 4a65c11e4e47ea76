/** Gets the exports of a loaded ES module synchronously, without reading its file. */

import { Module } from "node:module";

/** A CommonJS module, with the private method that `require` calls once it has the code. */
interface Compilable {
  readonly exports: Readonly<Record<string, unknown>>;
  _compile(code: string, path: string, format: "module"): void;
}

/** Like `require(path)`, and throws if the module has failed. `code` is used only if it is not loaded. */
export function requireLoaded(path: string, code: string): Readonly<Record<string, unknown>> {
  const module = new Module(path) as unknown as Compilable;
  module._compile(code, path, "module");
  return module.exports;
}
