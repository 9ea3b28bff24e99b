import type { Remote, UploadOutcome } from './remote.js'
import type { Store } from './store.js'
import type { Refusals, Write } from './types.js'

/** The rest of an upload's 4 MiB is for the device's id and the number. */
const MAXIMUM_WRITES = (4 << 20) - 100
const TOO_LARGE = { kind: 'rejected', code: 'too-large', detail: 'an upload has at most 4 MiB' } as const

/** The device's next upload. */
export interface NextUpload {
  device: string
  number: number
  pending?: { ids: string[], writes: string, session?: string }
}

interface Listener {
  isStopped(): boolean
  onApplied(ids: string[]): Promise<void>
  onDoubt(ids: string[]): Promise<void>
}

const newDevice = (): NextUpload => ({ device: crypto.getRandomValues(new Uint32Array(4)).join('-'), number: 1 })

/**
 * Has the cluster apply each upload once. An upload is stored with the device's id and its number before it is sent,
 * and is retried until it has a response. Only one call may run at a time.
 */
export class Uploads {
  readonly #remote: Remote
  readonly #store: Store<NextUpload>
  readonly #listener: Listener

  constructor(remote: Remote, store: Store<NextUpload>, listener: Listener) {
    this.#remote = remote
    this.#store = store
    this.#listener = listener
  }

  async isPending(): Promise<boolean> {
    await this.#store.load()
    return Boolean(this.#store.get('next')?.pending)
  }

  /** Returns the outcome of the pending upload. There is none without one, or if that is in doubt. */
  async finish(isFirstAttempt = false): Promise<Exclude<UploadOutcome, { kind: 'out-of-step' }> | undefined> {
    const store = this.#store
    await store.load()
    for (let next; (next = store.get('next'))?.pending;) {
      const { device, number, pending } = next
      await store.save()
      if (this.#listener.isStopped()) throw new Error('the replication has stopped')

      // The first number passes also when the device is forgotten, so its upload has no writes.
      const isOpening = number === 1
      const outcome = isOpening
        ? await this.#remote.upload('', device, number)
        : await this.#remote.upload(pending.writes, device, number, pending.session)
      const isForbidden = outcome.kind === 'rejected' && outcome.code === 'forbidden'
      if (isOpening && outcome.kind === 'rejected' && (isForbidden || outcome.code === 'quota-exceeded')) {
        store.set('next', newDevice())
        await store.save()
        return outcome
      }
      if (isOpening) {
        store.set('next', { ...outcome.kind === 'applied' ? { device, number: 2 } : newDevice(), pending })
        if (outcome.kind === 'rejected') throw new Error(`/v1/uploads: ${outcome.detail}`)
        continue
      }
      if (isForbidden && (outcome.mayBeApplied || !isFirstAttempt)) {
        // The user has lost the right to ask what became of an earlier attempt.
        await this.#listener.onDoubt(pending.ids)
        store.set('next', newDevice())
        await store.save()
        continue
      }
      if (outcome.kind === 'out-of-step') {
        // The cluster was restored or has forgotten the device, or the database was copied.
        const isUnapplied = (isFirstAttempt && !outcome.mayBeApplied) || (outcome.number > 0 && outcome.number < number)
        if (!isUnapplied) await this.#listener.onDoubt(pending.ids)
        store.set('next', { ...newDevice(), ...(isUnapplied && { pending }) })
        await store.save()
        continue
      }
      if (outcome.kind === 'applied') {
        const refused = new Set(outcome.refused.map(({ id }) => Number(id)))
        await this.#listener.onApplied(pending.ids.filter((_, at) => !refused.has(at)))
      }
      store.set('next', { device, number: outcome.kind === 'applied' ? number + 1 : number })
      await store.save()
      return outcome
    }
    return undefined
  }

  /** An upload that is too long or unreadable is halved, so that no document blocks others. */
  async send(changes: Write[]): Promise<Refusals> {
    const ids = changes.map(({ id }) => id)
    if (ids[0] === undefined) return new Map()
    const writes = this.#remote.serialize(changes)
    let outcome: UploadOutcome | undefined = TOO_LARGE
    if (new Blob([writes]).size <= MAXIMUM_WRITES) {
      const session = await this.#remote.sessionFor(changes)
      this.#store.set('next', { ...this.#store.get('next') ?? newDevice(), pending: { ids, writes, session } })
      outcome = await this.finish(true)
    }

    // The documents are marked as in doubt, and the next push of them deals with that.
    if (!outcome) throw new Error('the cluster no longer knows whether it has applied an upload')
    if (outcome.kind === 'applied') {
      return new Map(outcome.refused.map(({ id, ...refusal }) => [ids[Number(id)] ?? id, refusal]))
    }
    const { code, detail } = outcome
    const refuseAll = () => new Map(ids.map(id => [id, { code, detail, ...this.#remote.locate(id), columns: [] }]))
    if (ids.length === 1 || code === 'forbidden') return refuseAll()
    if (code === 'quota-exceeded') {
      // Deletes free space, so they must not wait for it.
      const [deletes, others] = [changes.filter(({ value }) => !value), changes.filter(({ value }) => value)]
      if (deletes.length === 0 || others.length === 0) return refuseAll()
      return new Map([...await this.send(deletes), ...await this.send(others)])
    }
    const half = ids.length >> 1
    return new Map([...await this.send(changes.slice(0, half)), ...await this.send(changes.slice(half))])
  }
}
