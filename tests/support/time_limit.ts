/** Fails the module of a test that hangs. Deno has a time limit for a single test, but no default for all. */

/** Minutes that a test may take. The longest takes about one on an idle machine. */
const MINUTES = 10;

let timer: ReturnType<typeof setTimeout> | undefined;

Deno.test.beforeEach(() => {
  timer = setTimeout(() => {
    throw new Error(
      `A test hung for ${MINUTES} minutes: the first of this module that Deno lists as "cancelled"`,
    );
  }, MINUTES * 60_000);
  Deno.unrefTimer(timer); // Deno finds by itself a test that waits for nothing
});

Deno.test.afterEach(() => clearTimeout(timer));
