import { assert, assertEquals, assertThrows } from "@std/assert";
import { makeWorkFolder, OnDemandFolder, removeStaleDirectories } from "./scratch_directory.ts";

/** A temporary directory that is deleted on disposal. */
class Fixture extends AsyncDisposableStack {
  readonly parent = Deno.makeTempDirSync({ prefix: "dask-spill-" });

  constructor() {
    super();
    this.defer(() => Deno.remove(this.parent, { recursive: true }));
  }
}

/** Makes a directory that this process cannot write to, as if it were another user's; works even as root. */
function othersFolder(path: string): Disposable {
  Deno.mkdirSync(path);
  const { openSync } = Deno;
  Deno.openSync = (file, options) => {
    if (`${file}`.startsWith(`${path}/`)) throw new Deno.errors.PermissionDenied("Permission denied");
    return openSync(file, options);
  };
  return { [Symbol.dispose]: () => void Object.assign(Deno, { openSync }) };
}

Deno.test({
  name: "makeWorkFolder uses and cleans a per-user directory if another user owns the shared one",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using fixture = new Fixture();
    using _shared = othersFolder(`${fixture.parent}/dask-scratch-space`);
    const own = `${fixture.parent}/dask-scratch-space-${Deno.uid()}`;
    using folder = makeWorkFolder(fixture.parent);
    assert(folder.path.startsWith(`${own}/`), folder.path);
    await Deno.writeTextFile(`${own}/worker-dead.lock`, "");
    await removeStaleDirectories(fixture.parent);
    assertEquals([...Deno.readDirSync(own)].length, 2);
  },
});

Deno.test({
  name: "makeWorkFolder does not expose the target of a symlink that replaces the shared directory",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using fixture = new Fixture();
    const secret = `${fixture.parent}/secret`;
    await Deno.mkdir(secret, { mode: 0o700 });
    await Deno.symlink(secret, `${fixture.parent}/dask-scratch-space`);
    using _folder = makeWorkFolder(fixture.parent);
    assertEquals(((await Deno.stat(secret)).mode ?? 0) & 0o7777, 0o700);
  },
});

Deno.test({
  name: "makeWorkFolder makes the shared directory private, so that others cannot replace its contents",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using fixture = new Fixture();
    using _folder = makeWorkFolder(`${fixture.parent}/new`);
    assertEquals(((await Deno.stat(`${fixture.parent}/new/dask-scratch-space`)).mode ?? 0) & 0o777, 0o700);
  },
});

Deno.test("makeWorkFolder works on a file system without locks, and its directory is not removed as a leftover", async () => {
  await using fixture = new Fixture();
  const { lockSync } = Deno.FsFile.prototype;
  Deno.FsFile.prototype.lockSync = () => {
    throw new Error("Function not implemented (os error 38)");
  };
  fixture.defer(() => void (Deno.FsFile.prototype.lockSync = lockSync));
  using folder = makeWorkFolder(fixture.parent);
  await removeStaleDirectories(fixture.parent); // as from a machine that has locks
  assert((await Deno.stat(folder.path)).isDirectory);
});

Deno.test({
  name: "makeWorkFolder avoids another user's directory, even if it is world-writable (needs root)",
  ignore: Deno.uid() !== 0,
  async fn() {
    await using fixture = new Fixture();
    const plant = async (name: string) => {
      await Deno.mkdir(`${fixture.parent}/${name}`, { recursive: true });
      await Deno.chown(`${fixture.parent}/${name}`, 12345, null);
    };
    await removeStaleDirectories(fixture.parent); // as an earlier worker does at start-up
    await plant("dask-scratch-space");
    using folder = makeWorkFolder(fixture.parent);
    assert(folder.path.startsWith(`${fixture.parent}/dask-scratch-space-0/`), folder.path);
    await plant("dask-scratch-space-0");
    assertThrows(() => makeWorkFolder(fixture.parent), Error, "belongs to another user");
    const bait = `${fixture.parent}/dask-scratch-space-0/worker-bait.lock`;
    await Deno.writeTextFile(bait, "");
    await removeStaleDirectories(fixture.parent);
    assert((await Deno.stat(bait)).isFile);
  },
});

Deno.test({
  name: "makeWorkFolder is not deceived by an owner who replaces the files in the folder (needs root)",
  ignore: Deno.uid() !== 0,
  async fn() {
    await using fixture = new Fixture();
    const shared = `${fixture.parent}/dask-scratch-space`;
    await Deno.mkdir(shared);
    await Deno.chown(shared, 12345, null);
    const { statSync } = Deno;
    fixture.defer(() => void (Deno.statSync = statSync));
    Deno.statSync = (path) => {
      if (`${path}`.startsWith(`${shared}/`)) Deno.chownSync(path, 12345, null);
      return statSync(path);
    };
    using folder = makeWorkFolder(fixture.parent);
    assert(folder.path.startsWith(`${shared}-0/`), folder.path);
  },
});

Deno.test("removeStaleDirectories opens nothing in a directory whose owner deletes the probe file", async () => {
  await using fixture = new Fixture();
  const shared = `${fixture.parent}/dask-scratch-space`;
  await Deno.mkdir(shared);
  await Deno.writeTextFile(`${shared}/worker-bait.lock`, "");
  const { removeSync } = Deno;
  fixture.defer(() => void (Deno.removeSync = removeSync));
  Deno.removeSync = (path, options) => {
    if (`${path}`.startsWith(`${shared}/probe-`)) removeSync(path);
    removeSync(path, options);
  };
  await removeStaleDirectories(fixture.parent);
  assert((await Deno.stat(`${shared}/worker-bait.lock`)).isFile);
});

Deno.test({
  name: "makeWorkFolder uses a per-user directory if the shared one is a symlink that it may not follow",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using fixture = new Fixture();
    const shared = `${fixture.parent}/dask-scratch-space`;
    using _shared = othersFolder(shared);
    await Deno.remove(shared);
    await Deno.symlink(`${fixture.parent}/hidden`, shared); // `mkdir` does not accept it as a directory
    using folder = makeWorkFolder(fixture.parent);
    assert(folder.path.startsWith(`${shared}-${Deno.uid()}/`), folder.path);
  },
});

Deno.test("removeStaleDirectories keeps a folder that is made again while it looks at the earlier lock", async () => {
  await using fixture = new Fixture();
  using folder = new OnDemandFolder(fixture.parent);
  folder.newFile();
  let path = "";
  const { tryLock } = Deno.FsFile.prototype;
  Deno.FsFile.prototype.tryLock = function (this: Deno.FsFile, isExclusive?: boolean) {
    folder.removeIfEmpty();
    path = folder.newFile().path;
    Deno.writeTextFileSync(path, "in use");
    return tryLock.call(this, isExclusive);
  };
  fixture.defer(() => void (Deno.FsFile.prototype.tryLock = tryLock));
  await removeStaleDirectories(fixture.parent);
  assertEquals(await Deno.readTextFile(path), "in use");
});
