/**
 * How people are told where the dashboard is.
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { runtime } from "../../internal/runtime.ts";

const LINK = "distributed.dashboard.link";

/**
 * Returns how the configuration has the dashboard's URL told to people, who may reach it only through a proxy
 * (`distributed/utils.py`, `format_dashboard_link`); undefined if they are told the URL itself. `{scheme}`,
 * `{host}` and `{port}` are those of the URL, other names are environment variables.
 *
 * @throws {ConfigError} If a variable is not there, or may not be read.
 */
export function dashboardLinks(config: Config): ((url: string) => string) | undefined {
  const template = config.isGiven(LINK) ? config.text(LINK) : undefined;
  if (template === undefined) return undefined;
  const parts = template.split(/(\{\{|\}\}|\{[^{}]*\})/).map((part, at) => {
    if (at % 2 === 0) return part;
    const name = part.slice(1, -1);
    if (name === "") return part.charAt(0); // a doubled brace
    return OF_URL[name] ?? variableIn(config, name);
  });
  return (url) => parts.map((part) => typeof part === "string" ? part : part(new URL(url))).join("");
}

/** What a template can have of the dashboard's URL, which leaves out usual ports. */
const OF_URL: Readonly<Record<string, (url: URL) => string>> = {
  scheme: ({ protocol }) => protocol.slice(0, -1),
  host: ({ hostname }) => hostname,
  port: ({ port, protocol }) => port || (protocol === "https:" ? "443" : "80"),
};

function variableIn(config: Config, name: string): string {
  if (!runtime.may({ name: "env", variable: name })) {
    throw linkError(config, `needs the environment variable "${name}": add --allow-env=${name}`);
  }
  const value = runtime.variable(name);
  if (value !== undefined) return value;
  throw linkError(config, `has "{${name}}", and there is no environment variable "${name}"`);
}

function linkError(config: Config, reason: string): ConfigError {
  return new ConfigError(`"${LINK}" ${reason} (${config.origin(LINK)})`);
}
