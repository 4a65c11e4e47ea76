/**
 * A program for `resume_test.ts`: `limited_job.ts ADDRESS RATE`. It sums the doubles of 1 to 3 at that rate:
 * with `map`, as a graph, and as a Bag. The tasks that sum have no rate.
 */

import { from } from "../../bag.ts";
import { Client, delayed } from "../../mod.ts";

const [address = "", rate = ""] = Deno.args;
await using client = await Client.connect(address);
const cached = client.with({ cache: "cache", pure: true });
const limited = cached.with({ rate });
const numbers = [1, 2, 3];
const sum = (values: number[]) => values.reduce((a, b) => a + b);

const submitted = Promise.withResolvers<void>();
const totals = Promise.all([
  cached.submit(sum, limited.map((n) => 2 * n, numbers)).result(),
  cached.compute(delayed(sum)(numbers.map((n) => delayed((n: number) => n + n, { rate })(n)))).result(),
  from(limited, numbers).map((n) => n * 2).toArray({ progress: () => submitted.resolve() }).then(sum),
]);
const print = (line: string) => Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
await submitted.promise;
print("submitted");
print((await totals).join(" "));
