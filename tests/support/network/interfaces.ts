/** Network interfaces of other machines, for tests. */

import { isIPv6 } from "node:net";
import { files } from "../../../internal/files.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";

/** Lets this machine seem to have these addresses, in this order, until it is disposed of. */
export function withAddresses(...all: readonly string[]): Disposable {
  return pretend(all.map((address, i) => [`eth${i}`, address]), []);
}

/** Likewise these interfaces, at 10.0.0.5, 10.0.1.5 and so on, and these rows of `/proc/net/route`. */
export function withInterfaces(names: readonly string[], routes: readonly string[]): Disposable {
  return pretend(names.map((name, i) => [name, `10.0.${i}.5`]), routes);
}

function pretend(all: readonly (readonly [string, string])[], routes: readonly string[]): Disposable {
  const [{ addresses }, { readTextSync }] = [runtime, files];
  runtime.addresses = () =>
    all.map(([name, address]) => ({ name, address, family: isIPv6(address) ? "IPv6" : "IPv4" }));
  files.readTextSync = (path) => path === "/proc/net/route" ? routes.join("\n") : readTextSync(path);
  return {
    [Symbol.dispose]() {
      runtime.addresses = addresses;
      files.readTextSync = readTextSync;
    },
  };
}
