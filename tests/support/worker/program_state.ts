/** Tasks that leave state in their thread, and that report it. */

// deno-lint-ignore-file no-process-global -- functions that are sent as source can't use imports

/** Returns a name for the thread or process that runs the task. A replacement has another name. */
export function realm(): string {
  return (globalThis as { realm?: string }).realm ??= crypto.randomUUID();
}

/** Replaces globals in several ways, and sets variables, so that {@linkcode seen} finds `name` in each. */
export function mock(name: string): void {
  globalThis.fetch = () => Promise.resolve(new Response(name));
  Object.defineProperty(globalThis, "atob", { value: () => name, configurable: true });
  Deno.inspect = () => name;
  Response.prototype.json = () => Promise.resolve(name);
  globalThis.btoa = () => name;
  Deno.env.set("PROGRAMS_TEST", name);
  process.env["PROGRAMS_NODE"] = name;
}

/** Returns what {@linkcode mock} changes. */
export async function seen(): Promise<(string | undefined)[]> {
  const fetched = await (await fetch("data:,real")).text();
  return [
    fetched,
    atob("YQ=="),
    Deno.inspect(1),
    await new Response('"json"').json(),
    btoa("a"),
    process.env["PROGRAMS_TEST"],
    Deno.env.get("PROGRAMS_NODE"),
  ];
}

/** What {@linkcode seen} returns if nothing was mocked. */
export const UNTOUCHED: (string | undefined)[] = ["real", "a", "1", "json", "YQ==", undefined, undefined];
