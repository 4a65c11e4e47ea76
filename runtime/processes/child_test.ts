import { assert, assertEquals } from "@std/assert";
import { Folder } from "../../tests/support/files/files.ts";
import { runToEnd, TestProcess } from "../../tests/support/processes.ts";
import { Child, type ChildOptions, type OutputLine } from "./child.ts";

/** A process of `tests/support/fixtures/child_program.ts`, its messages and its lines. */
class Started implements AsyncDisposable {
  readonly child: Child;
  readonly lines: OutputLine[] = [];
  readonly #messages: unknown[] = [];
  #onMessage: () => void = () => {};

  constructor(task: Readonly<Record<string, unknown>>, options: Partial<ChildOptions> = {}) {
    this.child = Child.start({
      module: new URL("../../tests/support/fixtures/child_program.ts", import.meta.url).href,
      task,
      flags: ["--allow-env=CHILD_TEST"],
      onMessage: (message) => {
        this.#messages.push(message);
        this.#onMessage();
      },
      onLine: (line) => void this.lines.push(line),
      ...options,
    });
  }

  async message(): Promise<unknown> {
    while (this.#messages.length === 0) await new Promise<void>((resolve) => this.#onMessage = resolve);
    return this.#messages.shift();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.child[Symbol.asyncDispose]();
  }
}

Deno.test("Child gives a process its task, and passes messages both ways", async () => {
  const task = { behaviour: "echo", limit: Infinity, least: -Infinity, text: "a\nb" };
  await using started = new Started(task, { args: ["--shown"], env: { CHILD_TEST: "yes" } });
  assertEquals(await started.message(), { task, args: ["--shown"], secret: "yes" });
  started.child.send({ x: [1, null] });
  assertEquals(await started.message(), { echo: { x: [1, null] } });
  started.child.kill("SIGKILL");
  assertEquals(await started.child.ended, { code: 137, signal: "SIGKILL" });
  started.child.send("nobody reads this");
  started.child.kill();
});

Deno.test("Child writes only to a lock file that it was given", async () => {
  using folder = new Folder();
  folder.file("deno.json", "{}");
  const module = folder.file("main.js", 'import "npm:acorn@8.19.2";');
  const filesAfter = async (...flags: string[]) => {
    await using started = new Started({}, { module, flags });
    assertEquals((await started.child.ended).code, 0);
    return Array.from(Deno.readDirSync(folder.path), ({ name }) => name).filter((name) =>
      name.endsWith(".lock")
    );
  };
  assertEquals([await filesAfter(), await filesAfter(`--lock=${folder.path}/own.lock`)], [[], ["own.lock"]]);
});

Deno.test("Child passes on lines of both outputs, cuts long ones, and finds messages between them", async () => {
  await using started = new Started({ behaviour: "litter" });
  assertEquals(await started.child.ended, { code: 7, signal: null });
  assertEquals(await started.message(), { after: "litter" });
  const of = (name: string) => started.lines.filter(({ stream }) => stream === name).map(({ text }) => text);
  const [first, second, ...long] = of("stdout");
  assertEquals([first, second], ["first line", "not ended"]);
  assertEquals(long.join(""), "x".repeat(300_000));
  assert(long.length > 1);
  assertEquals(of("stderr"), ["on stderr"]);
});

Deno.test("Child ends a process that is busy for ever when it is disposed of", async () => {
  await using started = new Started({ behaviour: "spin" });
  await started.message();
  await started.child[Symbol.asyncDispose]();
  assertEquals((await started.child.ended).signal, "SIGKILL");
});

Deno.test("Child that can't be started says which flag is missing", async () => {
  const program = `
    import { Child } from "${new URL("./child.ts", import.meta.url).href}";
    try {
      Child.start({ module: "data:,", task: 1, flags: [], onMessage() {}, onLine() {} });
    } catch (error) { console.log(error.code, error.message); }`;
  const file = await Deno.makeTempFile({ suffix: ".ts" });
  await Deno.writeTextFile(file, program);
  const config = new URL("../../deno.json", import.meta.url).pathname;
  const { stdout } = await runToEnd({
    command: [Deno.execPath(), "run", "--no-prompt", "--config", config, "--allow-read", file],
  });
  await Deno.remove(file);
  assert(/^PROCESS Cannot start a process: .*: add --allow-run\n$/.test(stdout), stdout);
});

Deno.test("Parent.connect refuses a process that was started by hand", async () => {
  await using byHand = new TestProcess({
    command: [
      Deno.execPath(),
      "run",
      new URL("../../tests/support/fixtures/child_program.ts", import.meta.url).href,
    ],
  });
  assertEquals((await byHand.ended).code, 1);
  assert(byHand.stderr.includes("This module can't be run directly"), byHand.stderr);
});

Deno.test("Child keeps reading after a message that other output was interleaved with", async () => {
  const script = `read -r first; mark=\${first#*'"mark":"'}; mark=\${mark%%'"'*}
    echo "$mark{cut"; echo "$mark"'"whole"'; echo line`;
  await using started = new Started({}, { through: () => ["sh", "-c", script] });
  assertEquals(await started.child.ended, { code: 0, signal: null });
  assertEquals(await started.message(), "whole");
  assertEquals(started.lines.map(({ text }) => text), ["{cut", "line"]);
});
