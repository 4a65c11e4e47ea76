/**
 * Wraps WebAssembly modules in JavaScript modules. In a thread with module hooks, Deno can't import
 * WebAssembly, because it treats everything that hooks load as text.
 */

/** Deno's errors for `import source` of a wrapped module: on its first import, and on later ones. */
const DENO_ERRORS = [
  "Source phase imports are not supported for JavaScript modules",
  'Module source can not be imported for "[^"]*"',
];
/** Matches one of those errors, unless the explanation was already appended. */
const NO_SOURCE = new RegExp(`(?:${DENO_ERRORS.join("|")})(?![.] In)`, "g");

/** Adds to the text of an error why `import source` fails, and what works instead. */
export function explainImportSource(text: string): string {
  return text.replace(
    NO_SOURCE,
    "$&. In a thread that has loaded a remoteModule, Deno can't import the source of WebAssembly: use " +
      "WebAssembly.compile(await Deno.readFile(path)), or import the module itself",
  );
}

/** Whether a URL names a local `.wasm` file. */
export function isWasmFile(url: string): boolean {
  const { protocol, pathname } = new URL(url);
  return protocol === "file:" && pathname.endsWith(".wasm");
}

/**
 * Returns the source of a JavaScript module with the same exports as the WebAssembly module at `url`. It must
 * be imported under that same URL.
 *
 * @throws {WebAssembly.CompileError} If the file is not valid WebAssembly.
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
    // As in a native import, a WebAssembly global is exported as its value.
    "const valueOf = (one) => one instanceof WebAssembly.Global ? one.value : one;",
    ...names.map((name, i) => `const export${i} = valueOf(exports[${name}]);`),
    `export { ${names.map((name, i) => `export${i} as ${name}`).join(", ")} };`,
  ].join("\n");
}
