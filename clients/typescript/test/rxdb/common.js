import assert from 'node:assert/strict'

/** The message of a replication's next error. */
export const errorOf = ({ error$ }) =>
  new Promise(resolve => error$.subscribe(error => resolve(error.parameters.errors[0].message)))

export async function until(isMet) {
  for (const begun = Date.now(); !await isMet();) {
    assert.ok(Date.now() - begun < 120_000, `${isMet}`)
    await new Promise(resolve => setTimeout(resolve, 20))
  }
}
