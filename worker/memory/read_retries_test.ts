import { assertEquals } from "@std/assert";
import { HastyClock } from "../../tests/support/manual_clock.ts";
import { ReadRetries } from "./read_retries.ts";

const PASSING = new Error("Too many open files (os error 24)");

class Fixture {
  readonly clock = new HastyClock();
  readonly retries = new ReadRetries(this.clock, new AbortController().signal);

  /** Returns the outcome and duration, in ms, of a read that fails for `faultMs`. */
  async read(faultMs: number, { cause = PASSING, isWanted = true } = {}): Promise<[string, number]> {
    const begun = this.clock.now();
    const age = () => this.clock.now() - begun;
    const read = () => age() < faultMs ? Promise.reject(new Error("", { cause })) : Promise.resolve("read");
    return [await this.retries.run(read, () => isWanted).catch(() => "lost"), age()];
  }
}

Deno.test("ReadRetries waits for a dead disk once, and restarts the budget for a later failure", async () => {
  const fixture = new Fixture();
  assertEquals(await fixture.read(5000), ["read", 5000]);
  assertEquals(await fixture.read(Infinity), ["lost", 30_000]);
  assertEquals(await fixture.read(Infinity), ["lost", 0]);
  fixture.clock.milliseconds += 3_600_000;
  assertEquals(await fixture.read(5000), ["read", 5000]);
});

Deno.test("ReadRetries does not retry a permanent error, or a result that is no longer wanted", async () => {
  const fixture = new Fixture();
  for (const cause of [new Error("it is too short"), new Deno.errors.NotFound("Gone (os error 2)")]) {
    assertEquals(await fixture.read(5000, { cause }), ["lost", 0]);
  }
  assertEquals(await fixture.read(5000, { isWanted: false }), ["lost", 500]);
});

Deno.test("ReadRetries gives up on one result even while other reads succeed", async () => {
  const fixture = new Fixture();
  const read = async () => {
    await fixture.read(0);
    if (fixture.clock.now() < 60_000) throw new Error("", { cause: PASSING });
  };
  await fixture.retries.run(read, () => true).catch(() => {});
  assertEquals(fixture.clock.now(), 30_000);
});
