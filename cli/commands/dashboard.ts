/** The `dashboard ADDRESS` command: serves a cluster's dashboard to browsers on this machine. */

import { Credentials } from "../../security/live/credentials.ts";
import { wholeNumber } from "../flags/flags.ts";
import { printText } from "../program/run_as_process.ts";
import { parseCommand, searchOf, type Subcommand } from "./subcommand.ts";

const FLAGS = { port: { type: "string", value: "PORT", help: "Port on 127.0.0.1 [any free port]" } } as const;

/** The `dashboard` command. */
export const DASHBOARD: Subcommand = {
  about: "Prints a private link to the cluster's dashboard, and serves it on this machine until Ctrl-C",
  run: async (args) => {
    const command = await parseCommand("dashboard", `${DASHBOARD.about}.`, args, { flags: FLAGS });
    if (command === undefined) return;
    const { address, commOptions, flags } = command;
    const port = wholeNumber("port", flags.text["port"] ?? "0", 0, 65_535);
    const { DashboardProxy } = await import("../../comm/http/dashboard_proxy.ts");
    using search = searchOf(command);
    await (await search.reach()).close(); // fails with the same hints as the other commands
    const options = { commOptions, port, isProgram: false, signal: search.signal };
    const proxy = await DashboardProxy.start(address, options);
    const credentials = new Credentials(commOptions.context); // reloads renewed certificates
    printText(`Dashboard: ${proxy.link}\n`);
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    return {
      finished,
      close: async () => {
        await Promise.all([proxy.close(), credentials.close()]);
        resolve();
      },
    };
  },
};
