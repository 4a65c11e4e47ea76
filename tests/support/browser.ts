/** Chromium for tests and screenshots, with a client certificate installed. */

import { Buffer } from "node:buffer";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { CHROMIUM } from "../../tools/setup/chromium.ts";

/** A page, and what went wrong on it. */
export interface OpenPage {
  /** The page. */
  readonly page: Page;
  /** Errors of its scripts, what its policy refused, and requests to other hosts. */
  readonly problems: readonly string[];
}

/** A browser that ends when it is disposed of. */
export class TestBrowser implements AsyncDisposable {
  readonly #browser: Browser;

  private constructor(browser: Browser) {
    this.#browser = browser;
  }

  /** Starts it without a window. */
  static async start(): Promise<TestBrowser> {
    const executablePath = Deno.env.get(CHROMIUM) ?? "/usr/bin/chromium";
    const args = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"];
    return new TestBrowser(await chromium.launch({ executablePath, args }));
  }

  /**
   * Opens a page of a site whose certificate has no host name.
   *
   * @param pair Certificate and key as PEM; undefined for a browser that has none.
   */
  async open(
    url: string,
    pair: readonly [cert: string, key: string] | undefined,
    options: BrowserContextOptions = {},
  ): Promise<OpenPage> {
    const { origin } = new URL(url);
    const context = await this.#browser.newContext({
      ignoreHTTPSErrors: true,
      ...pair !== undefined &&
        { clientCertificates: [{ origin, cert: Buffer.from(pair[0]), key: Buffer.from(pair[1]) }] },
      ...options,
    });
    const page = await context.newPage();
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(String(error)));
    page.on("console", (message) => {
      if (message.type() === "error") problems.push(message.text());
    });
    page.on("request", (request) => {
      const asked = new URL(request.url());
      if (asked.protocol !== "data:" && asked.origin !== origin) problems.push(`It asked ${request.url()}`);
    });
    await page.goto(url);
    return { page, problems };
  }

  /** Closes all pages. */
  async closePages(): Promise<void> {
    await Promise.all(this.#browser.contexts().map((context) => context.close()));
  }

  /** Ends it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#browser.close();
  }
}
