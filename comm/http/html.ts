/** Helpers for the server-rendered info pages: plain HTML tables without scripts. */

import { type Content, Markup, markup } from "../../internal/html_template_tags.ts";

/** Returns a link to `folder + name + end`, with `name` URL-encoded. */
export function link(text: Content, folder: string, name: string, end = ".html"): Markup {
  return markup`<a href="${folder}${encodeURIComponent(name)}${end}">${text}</a>`;
}

/** Returns an HTML table, or a placeholder sentence if there are no rows. */
export function table(head: readonly string[], rows: readonly (readonly Content[])[]): Markup {
  if (rows.length === 0) return markup`<p>There are none.</p>`;
  const line = (cells: readonly Content[], tag: string) =>
    markup`<tr>${cells.map((cell) => [new Markup(`<${tag}>`), cell])}</tr>\n`;
  const body = rows.map((cells) => line(cells, "td"));
  return markup`<div><table><thead>${line(head, "th")}</thead><tbody>${body}</tbody></table></div>\n`;
}

/**
 * Returns a response with a complete HTML page.
 *
 * @param root Relative path from this page to the site root, such as `"../../"`.
 */
export function htmlPage(title: string, root: string, content: Content, status = 200): Response {
  const page = markup`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${title}</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="${root}info.css">
<h1>${title}</h1>
${content}
</html>
`;
  return new Response(page.text, { status, headers: { "content-type": "text/html; charset=utf-8" } });
}

/** Returns the style sheet of all pages, which they load from `/info.css`. */
export function styleSheet(): Response {
  return new Response(STYLE, { headers: { "content-type": "text/css; charset=utf-8" } });
}

const STYLE = `:root { color-scheme: light dark; font: 15px/1.45 system-ui, sans-serif; }
body { margin: 0 auto; max-width: 75rem; padding: 1rem; }
h1 { font-size: 1.4rem; overflow-wrap: anywhere; }
h2 { font-size: 1.1rem; }
div { overflow-x: auto; }
table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { border-bottom: 1px solid #8886; padding: .3rem 1rem .3rem 0; text-align: left; vertical-align: top; }
pre { overflow-x: auto; }
nav a { margin-right: 1rem; }
`;
