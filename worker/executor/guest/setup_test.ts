import { assertEquals } from "@std/assert";

Deno.test("startTaskLoop exits its thread once, although both a message and the slots request it", async () => {
  const beside = (name: string) => JSON.stringify(import.meta.resolve(name));
  // Runs in a separate thread, as the task loop replaces the console and the error listeners.
  const source = `
    import { startTaskLoop } from ${beside("./setup.ts")};
    import { ALL, Slots } from ${beside("../channel/slots.ts")};
    import { Ledger } from ${beside("../../../runtime/memory/ledger.ts")};
    import { settingsOf } from ${beside("../task_settings.ts")};
    const slots = new Slots();
    const governor = { ledger: new Ledger() };
    let exits = 0;
    const exit = () => exits++;
    const { handle, end } = startTaskLoop({ slots, governor, settings: settingsOf({}), post() {}, large() {}, exit });
    slots.setCount(ALL);
    handle({ op: "close" });
    await slots.onClosing(end);
    postMessage(exits);`;
  const thread = new Worker(`data:text/javascript,${encodeURIComponent(source)}`, { type: "module" });
  try {
    assertEquals(await new Promise((resolve) => thread.onmessage = ({ data }) => resolve(data)), 1);
  } finally {
    thread.terminate();
  }
});
