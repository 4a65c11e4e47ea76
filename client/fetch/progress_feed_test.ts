import { assertEquals } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { KeyState } from "../state/key_state.ts";
import { follow, type FollowHost } from "./progress_feed.ts";

Deno.test("follow computes task names once, however many local reports it yields", async () => {
  let reads = 0;
  const states = ["f", "g", "f"].map((name, i) => ({
    status: "pending",
    ended: false,
    get key() {
      reads++;
      return `${name}-${String(i).repeat(32)}`;
    },
  }));
  const nothing = () => {};
  const platform = { ...systemPlatform, clock: { sleep: () => Promise.resolve() } };
  const host = {
    platform,
    lifecycle: { checkOpen: nothing },
    tasks: { watch: nothing, unwatch: nothing },
  } as unknown as FollowHost;
  const options = { commOptions: undefined, intervalMs: 100, failFast: true, signal: undefined };
  const done = [];
  for await (const { byName } of follow(host, states as unknown as KeyState[], options)) {
    done.push([byName["f"]?.done, byName["g"]?.done]);
    Object.assign(states[done.length - 1] ?? {}, { status: "finished", ended: true });
  }
  assertEquals([done, reads], [[[0, 0], [1, 0], [1, 1], [2, 1]], 3]);
});
