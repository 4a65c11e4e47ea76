// Follows the links of a site from a start page, at no more than 20 requests a second, and prints the titles.
//
//   deno run --allow-net --allow-read examples/crawl/main.ts http://localhost:8000/

import { Client, currentTask } from "jsr:@dask/distributed";
import { from } from "jsr:@dask/distributed/bag";

const MAX_PAGES = 1000;

async function fetchPage(url: string): Promise<{ url: string; title: string; links: string[] }> {
  const { signal, retryAfter } = currentTask();
  const response = await fetch(url, { signal });
  const html = await response.text();
  // Throwing makes the cluster retry, which helps only if the problem is temporary.
  if (response.status === 429 || response.status >= 500) {
    retryAfter(response); // pauses all requests, if the server asks for that
    throw new Error(`${url} HTTP ${response.status}`);
  }
  if (!response.ok) return { url, title: `HTTP ${response.status}`, links: [] };
  // Regular expressions keep the example short. Real pages need an HTML parser.
  const title = /<title>(.*?)<\/title>/i.exec(html)?.[1] ?? "";
  const links = Array.from(html.matchAll(/<a [^>]*href="([^"#]+)/gi))
    .flatMap(([, href = ""]) => URL.parse(href, response.url)?.href ?? []);
  return { url, title, links };
}

if (Deno.args[0] === undefined) throw new Error("Usage: main.ts URL");
const start = new URL(Deno.args[0]);

await using client = await Client.connect();
const seen = new Set([start.href]);
// Each round fetches the pages that the last one has found. The limits hold from round to round.
for (let done = 0; done < seen.size;) {
  const pages = from(client, [...seen].slice(done)).map(fetchPage, {
    rate: "20/s",
    concurrency: 10,
    retries: { times: 3, delay: "200ms" },
    timeout: "30s",
    onFailedRow: ({ error }) => console.log(`failed: ${error.message}`),
  });
  done = seen.size;
  for (const { url, title, links } of await pages.toArray()) {
    console.log(`${url} ${title}`);
    for (const link of links) {
      if (new URL(link).origin === start.origin && seen.size < MAX_PAGES) seen.add(link);
    }
  }
}
