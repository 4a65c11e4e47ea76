import { assert } from "@std/assert";

/** When tasks ended, and when the built-ins were looked at, in milliseconds. */
type Times = Readonly<Record<"ends" | "looks", readonly number[]>>;

/** Runs so many harmless tasks of 2 ms in each turn, in a thread of its own: a loop sets globals. */
async function timesOf(turns: readonly number[]): Promise<Times[]> {
  const beside = (name: string) => JSON.stringify(import.meta.resolve(name));
  const source = `
    import { encodeMsgpack } from ${beside("../../../protocol/msgpack.ts")};
    import { serializeArguments } from ${beside("../../../protocol/values.ts")};
    import { Packer } from ${beside("./packing.ts")};
    import { Slots } from ${beside("./slots.ts")};
    import { TaskLoop } from ${beside("./task_loop.ts")};
    import { rulesOf } from ${beside("./task_rules.ts")};
    // It is not marked as immediate, so for all that the loop knows it leaves timers behind.
    const source = "() => { for (const end = performance.now() + 2; performance.now() < end;); ended(); }";
    const body = encodeMsgpack({ kind: "source", name: "busy", source, harmless: true });
    const args = serializeArguments([]);
    const all = [];
    const builtins = { repair: () => void all.at(-1).looks.push(performance.now()) };
    const loop = new TaskLoop({ slots: new Slots(), rules: rulesOf({}), builtins, post() {} });
    let slot = 0;
    for (const length of ${JSON.stringify(turns)}) {
      const { promise, resolve } = Promise.withResolvers();
      const times = { ends: [], looks: [] };
      all.push(times);
      globalThis.ended = () => times.ends.push(performance.now()) === length && resolve();
      const packer = new Packer();
      const tasks = Array.from({ length }, () => [slot++, "key", 0, packer.frame(args), args.length, [], []]);
      const bodies = all.length === 1 ? [0, packer.frame(body), body.length] : [];
      const batch = { functions: ["busy"], values: [], tasks, reused: [], textIds: [], bodies, forgotten: [] };
      loop.handle({ op: "run", text: JSON.stringify(batch), bytes: packer.take() });
      await promise;
    }
    postMessage(all);`;
  const thread = new Worker(`data:text/javascript,${encodeURIComponent(source)}`, { type: "module" });
  try {
    return await new Promise((resolve) => thread.onmessage = ({ data }) => resolve(data));
  } finally {
    thread.terminate();
  }
}

Deno.test("TaskLoop looks at the built-ins only every 20 ms while harmless tasks keep timers from running", async () => {
  const [{ looks } = { looks: [] }] = await timesOf([40]);
  assert(looks.length >= 2, `${looks.length} looks in 80 ms`);
  const pauses = looks.slice(1).map((at, i) => at - (looks[i] as number));
  assert(pauses.every((ms) => ms > 19), `Pauses of ${pauses.join(", ")} ms`);
});

Deno.test("TaskLoop looks at the built-ins within 3 ms of harmless tasks once timers could run", async () => {
  const [, ...later] = await timesOf([2, 4, 4, 4]);
  for (const { ends, looks } of later) {
    assert(looks.some((at) => at < (ends[3] as number)), "No look after three tasks of a turn");
  }
});
