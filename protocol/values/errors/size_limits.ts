/**
 * Limits on the size of errors that `remote_error.ts` sends and reads. This is a separate module so that they
 * can be set without loading the serializers.
 */

/** Maximum characters of a message; the rest is truncated (`distributed.admin.max-error-length`). */
export let messageMax = 10_000;
/** Maximum characters of a stack trace. */
export let stackMax = 20_000;
/**
 * Maximum bytes of a pickled error that is decoded. Decoding can take 200 times the pickle's size in memory.
 */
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
