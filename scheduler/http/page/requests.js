/** Fetches the data of views from the scheduler. */

/** Milliseconds after which a request counts as unanswered. */
const TIMEOUT_MS = 15_000;

/**
 * The parsed answer to a request; or, if the certificate may not read it, the scheduler's explanation.
 *
 * @template [Value=unknown]
 * @typedef {{ value: Value, refusal?: undefined } | { value?: undefined, refusal: string }} Reply
 */

/**
 * Requests a JSON route. Throws the response's text for any failure but a lack of access.
 *
 * @param {string} target
 * @param {AbortSignal} [signal]
 * @returns {Promise<Reply>}
 */
export async function request(target, signal) {
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch(target, { signal: AbortSignal.any(signal ? [signal, timeout] : [timeout]) })
    .catch((cause) => {
      throw new Error("There was no answer", { cause });
    });
  if (response.ok) return { value: await response.json() };
  const text = (await response.text()).trim();
  if (response.status === 403) return { refusal: text };
  throw new Error(text);
}

/**
 * Returns the value of a reply without which a view can show nothing. Throws the refusal.
 *
 * @template Value
 * @param {Reply<Value>} reply
 */
export function required(reply) {
  if (reply.refusal !== undefined) throw new Error(reply.refusal);
  return reply.value;
}
