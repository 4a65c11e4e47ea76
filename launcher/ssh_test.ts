import { assertEquals } from "@std/assert";
import { resolve } from "node:path";
import { withAbsolutePaths } from "../runtime/options/options.ts";
import { SSH_CONNECT_OPTIONS, sshCommand } from "./ssh.ts";

Deno.test("sshCommand quotes words for the shell of the other machine", async () => {
  const words = ["deno", "run", "--allow-net", "a b", "it's $HOME", "", "`x`;&"];
  const command = sshCommand("host", words, {});
  const script = command.at(-1) ?? "";
  assertEquals(command.slice(-3, -1), ["--", "host"]);
  assertEquals(script.startsWith("deno run --allow-net 'a b' "), true);
  if (Deno.build.os === "windows") return;
  const shell = new Deno.Command("sh", { args: ["-c", `printf '%s\\n' ${script}`] });
  assertEquals(new TextDecoder().decode((await shell.output()).stdout), `${words.join("\n")}\n`);
});

Deno.test("sshCommand prefers the given options to this machine's settings, and never prompts", () => {
  const command = sshCommand("host", ["true"], {
    username: "dask",
    port: 2222,
    clientKey: "/keys/id",
    knownHosts: "/keys/hosts",
    settings: { ProxyJump: "gate", ServerAliveInterval: "5" },
  });
  assertEquals(command, [
    "ssh",
    "-T",
    ...["-o", "BatchMode=yes"],
    ...["-o", "ServerAliveInterval=5"],
    ...["-o", "IdentityFile=/keys/id"],
    ...["-o", "UserKnownHostsFile=/keys/hosts"],
    ...["-o", "Port=2222"],
    ...["-o", "User=dask"],
    ...["-o", "ProxyJump=gate"],
    "--",
    "host",
    "true",
  ]);
});

Deno.test("sshCommand quotes paths that ssh would take for several words", () => {
  const command = sshCommand("host", ["true"], { clientKey: "/my keys/id", knownHosts: `/it's/"a\\b"` });
  assertEquals(command.filter((word) => word.includes("File=")), [
    'IdentityFile="/my keys/id"',
    String.raw`UserKnownHostsFile="/it's/\"a\\b\""`,
  ]);
});

Deno.test("sshCommand lets a setting in any case replace a default", () => {
  const command = sshCommand("host", ["true"], {
    port: 22,
    settings: { serveraliveinterval: "120", PORT: "23" },
  });
  assertEquals(command.filter((word) => word.includes("=")), [
    "BatchMode=yes",
    "serveraliveinterval=120",
    "PORT=23",
  ]);
});

Deno.test("sshCommand leaves the tilde of the program to the remote shell", () => {
  assertEquals(sshCommand("host", ["~/my bin/deno", "~/x"], {}).at(-1), "~/'my bin/deno' '~/x'");
});

Deno.test("SSH_CONNECT_OPTIONS resolves relative paths, but not those that ssh expands", () => {
  const resolved = (clientKey: string) => withAbsolutePaths({ clientKey }, SSH_CONNECT_OPTIONS).clientKey;
  assertEquals(resolved("keys/id"), resolve("keys/id"));
  for (const path of ["~/.ssh/id", "%d/id", "${HOME}/id", "none"]) assertEquals(resolved(path), path);
});
