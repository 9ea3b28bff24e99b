// What the samples' tests share.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { chromium } from 'playwright-core'
import { startApp } from './app.js'

const TIMEOUT = 180_000

export async function eventually (read, expected = true) {
  const deadline = Date.now() + TIMEOUT
  let actual
  while (!isDeepStrictEqual(actual = await read(), expected) && Date.now() < deadline) await setTimeout(50)
  assert.deepEqual(actual, expected)
}

/** Returns nothing, and says so, on a machine without Chromium. */
export function launchBrowser () {
  const usual = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome']
  const executablePath = process.env.CHROMIUM ?? usual.find(path => existsSync(path))
  if (executablePath) return chromium.launch({ executablePath, timeout: TIMEOUT })
  console.log('skipped: no Chromium was found; install it, or name its program in CHROMIUM')
}

/** Runs a test on a sample whose JWTs last five seconds. `open` signs a user in, in a browser of its own. */
export async function testSample (sample, options, test) {
  const browser = await launchBrowser()
  if (!browser) return

  const errors = []
  let app
  async function open (name, path = '/') {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage()
    page.setDefaultTimeout(TIMEOUT)
    page.on('pageerror', error => console.error(errors[errors.push(error) - 1]))
    await page.goto(app.origin + path, { waitUntil: 'commit' })
    await page.getByLabel('Name').fill(name)
    await page.getByRole('button', { name: 'Sign in' }).click()
    return page
  }

  try {
    app = await startApp(sample, { ...options, lifetime: 5 })
    await test(app, open)
    assert.deepEqual(errors, [])
  } finally {
    await browser.close()
    await app?.stop()
  }
}
