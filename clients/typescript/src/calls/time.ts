/** A longer timer fires at once. */
const MAXIMUM_DELAY = 2 ** 31 - 1
const FIRST_BACKOFF = 25
const MAXIMUM_BACKOFF = 1000

export const now = () => performance.now()

/** Starts a timer, and returns the function that cancels it. */
export function after(milliseconds: number, action: () => void): () => void {
  const timer = setTimeout(action, Math.max(0, Math.min(milliseconds, MAXIMUM_DELAY)))
  return () => clearTimeout(timer)
}

/** Calls an action when a signal aborts, or at once if it has. Returns the function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action()
  signal?.addEventListener('abort', action)
  return () => signal?.removeEventListener('abort', action)
}

/** The result of some work, or undefined if the time or the signal ends first. */
export async function within<T>(work: Promise<T>, milliseconds: number, signal?: AbortSignal): Promise<T | undefined> {
  let cancel: (() => void)[] = []
  const end = new Promise<undefined>(resolve => {
    cancel = [after(milliseconds, () => resolve(undefined)), onAbort(signal, () => resolve(undefined))]
  })
  try {
    return await Promise.race([work, end])
  } finally {
    for (const stop of cancel) stop()
  }
}

/** Ends early, and without an error, when the signal aborts. */
export async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  await within(new Promise(() => undefined), milliseconds, signal)
}

/** The pause after so many earlier ones. It is random, so that clients don't return all at once. */
export const backoff = (pauses: number) =>
  Math.min(FIRST_BACKOFF * 2 ** pauses, MAXIMUM_BACKOFF) * (0.5 + Math.random() / 2)
