/**
 * How much of an error `remote_error.ts` sends and reads. It is a module of its own, so that a role can set
 * it before it has loaded what encodes values.
 *
 * @module
 */

/** Longer messages are cut (`distributed.admin.max-error-length`). */
export let messageMax = 10_000;
/** Longer stacks are cut. */
export let stackMax = 20_000;
/** Larger pickles of errors are not read: they take two hundred times their size. */
export let pickleMax = 2 ** 20;

/**
 * Sets how many characters of an error's message this thread sends and reads. Stacks can have twice as many.
 * Default: 10,000, as in Dask.
 */
export function setErrorLength(characters = 10_000): void {
  messageMax = characters;
  stackMax = 2 * characters;
  pickleMax = Math.max(2 ** 20, 16 * characters);
}
