// Two devices of one user meet after one was offline, over the leader's death and the end of its JWT.
import assert from 'node:assert/strict'
import { eventually, testSample } from '../local/browser.js'

const tasksOf = page => page.$$eval('label', all => all.map(one => one.textContent + (one.control.checked ? '!' : '')))

async function add (page, title) {
  await page.getByLabel('New task').fill(title)
  await page.keyboard.press('Enter')
}

await testSample('rxdb', {}, async ({ cluster }, open) => {
  const [laptop, phone, other] = [await open('ada'), await open('ada'), await open('grace')]
  let authorization
  phone.on('request', request => { authorization = request.headers().authorization ?? authorization })
  await add(other, 'jam')
  await add(laptop, 'tea')
  await eventually(() => tasksOf(phone), ['tea'])

  await phone.context().setOffline(true)
  await phone.getByLabel('tea').check()
  await add(phone, 'milk')
  await cluster.killLeader()
  await add(laptop, 'rice')
  const leader = await cluster.leaderUrl()
  const status = () => fetch(`${leader}/v1/whoami`, { headers: { authorization } }).then(got => got.status, () => 0)
  await eventually(status, 401)
  await phone.context().setOffline(false)

  for (const page of [laptop, phone]) await eventually(() => tasksOf(page), ['tea!', 'milk', 'rice'])
  assert.deepEqual(await tasksOf(other), ['jam'])
  console.log('ok: both devices have every change, and another user has none of them')
})
