/** Replays a failed task for a debugger. Then prints the task's arguments, and their preview. */

// deno-lint-ignore-file no-console
import { fetchExplanation } from "../../../cli/commands/explain.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { Client, registerClass } from "../../../mod.ts";

class Order {
  constructor(readonly cents: number) {}
}
registerClass(Order);

const limit = 500;
const check = (order: Order): void => {
  if (order.cents > limit) {
    throw new RangeError("too expensive");
  }
};

await using client = await Client.connect(Deno.args[0]);
const failed = client.submit(check, new Order(700));
await client.replay(failed).catch(() => {});

const inputs = await client.inputsOf(failed);
console.log(inputs[0] instanceof Order && inputs);
const target = { address: client.schedulerAddress, commOptions: await loadCommOptions(undefined, "client") };
console.log(await fetchExplanation({ ...target, timeoutMs: 60_000 }, failed.key));
