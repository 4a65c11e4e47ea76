/**
 * WebAssembly modules as JavaScript. Deno can't import the former in a thread that has hooks for modules: it
 * takes what they load for a text.
 *
 * @module
 */

/** What Deno says of `import source` of such a module: if that is new, and if it was imported before. */
const SAID = [
  "Source phase imports are not supported for JavaScript modules",
  'Module source can not be imported for "[^"]*"',
];
/** One of these that was not explained yet. */
const NO_SOURCE = new RegExp(`(?:${SAID.join("|")})(?![.] In)`, "g");

/** Adds to the text of an error why `import source` fails, and what works instead. */
export function explainImportSource(text: string): string {
  return text.replace(
    NO_SOURCE,
    "$&. In and after a remoteModule, Deno can't import the source of WebAssembly: use " +
      "WebAssembly.compile(await Deno.readFile(path)), or import the module itself",
  );
}

/** Whether a module is a local file with WebAssembly. */
export function isWasmFile(url: string): boolean {
  const { protocol, pathname } = new URL(url);
  return protocol === "file:" && pathname.endsWith(".wasm");
}

/**
 * Returns the text of a module that exports what the one at `url` does. Import it by the same URL.
 *
 * @throws {WebAssembly.CompileError} If the file is no WebAssembly.
 */
export function wasmModule(url: string): string {
  const module = new WebAssembly.Module(Deno.readFileSync(new URL(url)));
  const needed = [...new Set(WebAssembly.Module.imports(module).map((one) => JSON.stringify(one.module)))];
  const names = WebAssembly.Module.exports(module).map(({ name }) => JSON.stringify(name));
  return [
    ...needed.map((name, i) => `import * as needed${i} from ${name};`),
    "const module = new WebAssembly.Module(Deno.readFileSync(new URL(import.meta.url)));",
    `const needed = { ${needed.map((name, i) => `${name}: needed${i}`).join(", ")} };`,
    "const { exports } = new WebAssembly.Instance(module, needed);",
    // As if it was imported: a global variable is its value.
    "const valueOf = (one) => one instanceof WebAssembly.Global ? one.value : one;",
    ...names.map((name, i) => `const export${i} = valueOf(exports[${name}]);`),
    `export { ${names.map((name, i) => `export${i} as ${name}`).join(", ")} };`,
  ].join("\n");
}
