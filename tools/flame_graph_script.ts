/** Joins d3-flame-graph and the parts of D3 that it needs into one script for the dashboard. */

import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
// Installs the packages, in the versions of `deno.lock`.
import {} from "d3-flame-graph" with { type: "text" };

/** Adds a `<style>`, which the page's content security policy refuses. `page.css` has the styles instead. */
const ADDS_STYLE = /,document\.head\.appendChild\(\w+\)/;

/** Returns the script, with the licences. It defines the globals `d3` and `flamegraph`. */
export function flameGraphScript(): string {
  const library = new URL("..", import.meta.resolve("d3-flame-graph"));
  const folders = new Set(dependenciesOf(library).map(({ href }) => href));
  const parts = Array.from(
    folders,
    (folder) => withLicence(folder, `dist/${manifestOf(folder).name}.min.js`),
  );
  const own = withLicence(library, "dist/d3-flamegraph.umd.min.js");
  if (!ADDS_STYLE.test(own)) throw new Error("d3-flame-graph has changed: see how it adds its styles now");
  const changed = "/*! Changed from the original: the following script adds no <style> to the page. */";
  return [...parts, changed, own.replace(ADDS_STYLE, "")].join("\n");
}

/** Returns the folders of all that a package needs. Each comes after those that it needs itself. */
function dependenciesOf(folder: URL): URL[] {
  return Object.keys(manifestOf(folder).dependencies ?? {}).flatMap((name) => {
    // The entry point of each is `src/index.js`.
    const own = new URL("..", pathToFileURL(createRequire(new URL("package.json", folder)).resolve(name)));
    return [...dependenciesOf(own), own];
  });
}

function manifestOf(folder: URL | string): { name: string; dependencies?: Record<string, string> } {
  return JSON.parse(Deno.readTextFileSync(new URL("package.json", folder)));
}

function withLicence(folder: URL | string, script: string): string {
  const read = (path: string) => Deno.readTextFileSync(new URL(path, folder)).trim();
  return `/*! ${manifestOf(folder).name}\n${read("LICENSE")}\n*/\n${read(script)}`;
}
