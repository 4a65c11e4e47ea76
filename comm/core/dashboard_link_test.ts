import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { dashboardLinks } from "./dashboard_link.ts";

/** Fills in a template for a URL. */
function filled(link: string, url = "https://10.0.0.5:8787/dask/status"): string | undefined {
  return dashboardLinks(new Config().with({ "distributed.dashboard.link": link }))?.(url);
}

Deno.test("dashboardLinks fills in the template of the configuration", () => {
  assertEquals(dashboardLinks(new Config()), undefined, "the built-in one is the URL itself");
  assertEquals(filled("{scheme}://{host}:{port}/status"), "https://10.0.0.5:8787/status");
  assertEquals(filled("/proxy/{port}/{{x}}", "http://[::1]:80/status"), "/proxy/80/{x}");
  assertEquals(filled("{host}", "http://[::1]:80/status"), "[::1]");
  Deno.env.set("DASK_TEST_PREFIX", "/user/alice");
  try {
    assertEquals(filled("{DASK_TEST_PREFIX}/proxy/{port}/status"), "/user/alice/proxy/8787/status");
  } finally {
    Deno.env.delete("DASK_TEST_PREFIX");
  }
});

Deno.test("dashboardLinks names a variable that is missing, or that may not be read", async () => {
  assertThrows(
    () => filled("{DASK_TEST_NONE}"),
    ConfigError,
    'the environment variable "DASK_TEST_NONE" is not set',
  );
  const program = `
    import { Config } from "${new URL("../../runtime/config/config.ts", import.meta.url)}";
    import { dashboardLinks } from "${new URL("dashboard_link.ts", import.meta.url)}";
    try {
      dashboardLinks(new Config().with({ "distributed.dashboard.link": "{HOME}" }))("http://h:1/status");
    } catch (error) {
      console.log(error.message);
    }`;
  const deno = new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      "--no-prompt",
      "--no-check",
      "--allow-read",
      `data:text/typescript,${encodeURIComponent(program)}`,
    ],
  });
  const { stdout } = await deno.output();
  assertEquals(
    new TextDecoder().decode(stdout).trim(),
    '"distributed.dashboard.link" needs the environment variable "HOME": add --allow-env=HOME (the program)',
  );
});
