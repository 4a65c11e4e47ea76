import { assertEquals } from "@std/assert";
import { requestedWaitMs } from "./retry_after.ts";

Deno.test("requestedWaitMs reads seconds, the three forms of dates, and RateLimit", () => {
  const date = "Mon, 01 Jan 2024 10:00:00 GMT";
  const ratelimit = '"day";r=900;t=80000, "resolvers";r=0;t=55';
  const cases: [Record<string, string>, number][] = [
    [{}, 0],
    [{ "retry-after": "15" }, 15_000],
    [{ "retry-after": "0.5", ratelimit }, 500],
    [{ "retry-after": "Mon, 01 Jan 2024 10:00:07 GMT", date }, 7000],
    [{ "retry-after": "Monday, 01-Jan-24 10:00:07 GMT", date }, 7000],
    [{ "retry-after": "Mon Jan  1 10:00:07 2024", date }, 7000],
    [{ "retry-after": date }, 0],
    [{ ratelimit }, 55_000],
    [{ "retry-after": "soon", ratelimit }, 55_000],
  ];
  for (const value of ["soon", "soon 1", "-5", "5s", "1e3", "5, 5", "Mon, never"]) {
    cases.push([{ "retry-after": value }, NaN]);
  }
  for (const [headers, ms] of cases) {
    assertEquals(requestedWaitMs(new Headers(headers)), ms, JSON.stringify(headers));
  }
});
