/** Permissions that a task process needs only to load this package. It revokes them before its first task. */

/** What a process needs at its start, as far as the tasks' own permissions don't cover it. */
export interface StartPermissions {
  /** The host from which this package is imported. */
  readonly ownHost?: string | undefined;
  /** The local directory of this package. */
  readonly ownFolder?: string | undefined;
  /** The address at which the process of a job connects to its worker. */
  readonly ownPort?: string | undefined;
}

/** Revokes the start-up permissions for this thread, and for threads that it starts. */
export function revokeStartPermissions({ ownHost: host, ownFolder: path, ownPort }: StartPermissions): void {
  if (host !== undefined) Deno.permissions.revokeSync({ name: "import", host } as Deno.PermissionDescriptor);
  if (path !== undefined) Deno.permissions.revokeSync({ name: "read", path });
  if (ownPort !== undefined) Deno.permissions.revokeSync({ name: "net", host: ownPort });
}
