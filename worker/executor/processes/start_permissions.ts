/**
 * Permissions that a process has only to load this package. It gives them up before its first task.
 *
 * @module
 */

/** Where this package is, if tasks may load nothing from there. */
export interface StartPermissions {
  /** Its host. */
  readonly ownHost?: string | undefined;
  /** Its folder. */
  readonly ownFolder?: string | undefined;
}

/** Gives them up for this thread, and for those that it starts. */
export function giveUp({ ownHost: host, ownFolder: path }: StartPermissions): void {
  if (host !== undefined) Deno.permissions.revokeSync({ name: "import", host } as Deno.PermissionDescriptor);
  if (path !== undefined) Deno.permissions.revokeSync({ name: "read", path });
}
