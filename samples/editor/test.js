// Two users sign in with JWTs of five seconds, and edit one text in Chromium over TLS. Meanwhile the leader is killed,
// and a third user floods all nodes. No keystroke is lost, and no user reaches another's private rows.
import assert from 'node:assert/strict'
import { connect } from 'node:http2'
import { eventually, testSample } from '../local/browser.js'
import { protocolsOf, send, signIn } from './protocols.js'

const status = (page, text) => page.getByRole('status').getByText(text).waitFor()
const saved = page => status(page, /^Saved$/)

/** The lines of the editor, without the cursors of others. */
const textOf = page => page.$$eval('.cm-line', lines => lines.map(line => {
  const copy = line.cloneNode(true)
  copy.querySelectorAll('.cm-ySelectionCaret').forEach(caret => caret.remove())
  return copy.textContent
}).join('\n'))
const shows = (page, text) => eventually(() => textOf(page), text)

/** Sends batches to each node without a pause, and ignores Retry-After. It counts the responses by their status. */
function flood ({ urls, ca }, token) {
  const statuses = { 200: 0, 429: 0 }
  const sessions = urls.map(url => connect(url, { ca }).on('error', () => {}))
  const items = Array.from({ length: 200 }, (_, at) => ({ op: 'put', key: `users/guest/${at}`, value: 'flood' }))
  const batch = JSON.stringify({ items })
  for (const session of sessions) {
    (async () => {
      while (!session.destroyed) {
        const headers = { authorization: `Bearer ${await token()}` }
        const { status } = await send(session, 'POST', '/v1/batch', headers, batch)
        statuses[status] = (statuses[status] ?? 0) + 1
      }
    })().catch(error => { statuses[error.code] = (statuses[error.code] ?? 0) + 1 })
  }
  return { statuses, stop: () => sessions.forEach(session => session.destroy()) }
}

await testSample('editor', { tls: true }, async (app, open) => {
  const { cluster } = app
  const [ada, grace] = [await open('ada'), await open('grace')]
  for (const page of [ada, grace]) {
    await saved(page)
    await page.getByRole('link', { name: 'My notes' }).click()
    await page.getByRole('heading', { name: /^users/ }).waitFor()
    await saved(page)
    await page.keyboard.type(page === ada ? 'of Ada' : 'of Grace')
    await saved(page)
    await page.getByRole('link', { name: 'Our plan' }).click()
    await page.getByRole('heading', { name: /^teams/ }).waitFor()
    await saved(page)
  }
  await ada.getByLabel('Color').fill('#112233')
  await ada.getByLabel('The text').focus()
  await ada.keyboard.type('Ada:\nGrace:')
  await shows(grace, 'Ada:\nGrace:')
  await ada.keyboard.press('Control+Home')
  await ada.keyboard.press('End')
  await grace.keyboard.press('Control+End')
  await ada.locator('.cm-ySelectionInfo', { hasText: 'grace' }).waitFor({ state: 'attached' })

  const renewals = [0, 0]
  for (const [at, page] of [ada, grace].entries()) {
    page.on('response', response => response.url() === `${app.issuer}/token` && renewals[at]++)
  }
  const lines = ['Ada:', 'Grace:']
  const type = (...texts) => Promise.all([ada, grace].map((page, at) => {
    lines[at] += texts[at]
    return page.keyboard.type(texts[at], { delay: 100 })
  }))
  const guest = flood(cluster, await signIn(app, 'guest'))
  try {
    await eventually(() => guest.statuses[429] > 0)
    await type(' before,', ' vorher,')
    await Promise.all([type(' while the leader dies,', ' während er stirbt,'), cluster.killLeader()])

    // Both type until they have renewed their JWTs once more. The bound keeps lines short enough to be shown in full.
    const [rejected, renewed] = [guest.statuses[429], [...renewals]]
    for (let turn = 0; turn < 100 && renewals.some((count, at) => count === renewed[at]); turn++) {
      await type(` ${turn} and`, ` ${turn} und`)
    }
    assert.ok(renewals.every((count, at) => count > renewed[at]), 'a JWT was not renewed')
    await type(' after.', ' danach.')
    for (const page of [ada, grace]) {
      await shows(page, lines.join('\n'))
      await saved(page)
    }
    await eventually(() => guest.statuses[429] > rejected)
  } finally {
    guest.stop()
    console.log(`The flood got ${JSON.stringify(guest.statuses)}.`)
  }
  await ada.locator('#people').getByText('grace').waitFor()
  if (process.env.SCREENSHOT) await ada.screenshot({ path: process.env.SCREENSHOT })
  await Promise.all([ada.close(), grace.close()])

  // Each protocol works on a user's own rows, so a rejection is one of the rights.
  const leader = await cluster.leaderUrl()
  for (const user of ['ada', 'grace']) {
    const token = await signIn(app, user)
    for (const owner of ['ada', 'grace', `${user}m`]) {
      const { protocols, close } = protocolsOf(leader, cluster.ca, token, owner)
      try {
        for (const [name, attempt] of Object.entries(protocols)) {
          // A JWT may expire on its way on a slow machine.
          const verdict = await attempt().then(first => /^(allowed|forbidden)$/.test(first) ? first : attempt())
          assert.equal(verdict, owner === user ? 'allowed' : 'forbidden', `${user} on ${owner} by ${name}: ${verdict}`)
        }
      } finally {
        close()
      }
    }
  }

  // A new browser has only what the cluster has.
  const again = await open('ada')
  await shows(again, lines.join('\n'))
  await eventually(() => again.getByLabel('Color').inputValue(), '#112233')
  await again.getByRole('link', { name: 'My notes' }).click()
  await again.getByRole('heading', { name: /^users/ }).waitFor()
  await shows(again, 'of Ada')
  await status(await open('guest'), /^Closed/)
  console.log('ok: no keystroke is lost, and private rows are private')
})
