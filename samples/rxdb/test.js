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

  // Right after its death the leader may still be named as such, so every node is asked.
  const statusAt = url => fetch(`${url}/v1/whoami`, { headers: { authorization } }).then(got => got.status, () => 0)
  await eventually(async () => (await Promise.all(cluster.urls.map(statusAt))).includes(401))
  await eventually(() => phone.textContent('#connection'), 'offline')
  await phone.context().setOffline(false)

  for (const page of [laptop, phone]) await eventually(() => tasksOf(page), ['tea!', 'milk', 'rice'])
  assert.deepEqual(await tasksOf(other), ['jam'])
  console.log('ok: both devices have every change, and another user has none of them')

  // The library's store gets another user without a reload, as after a sign-in in a popup.
  await phone.getByRole('button', { name: 'Sign out' }).click()
  await eventually(() => phone.textContent('#connection'), 'signed-out')
  const graces = await other.evaluate('JSON.stringify(sessionStorage)')
  await other.close()
  authorization = undefined
  await phone.evaluate(`Object.assign(sessionStorage, ${graces}).length`)
  await add(phone, 'late')
  await add(laptop, 'secret')
  const count = async () => (await cluster.request('GET', '/v1/tables/todos/rows')).items.length
  await eventually(count, 5)
  assert.deepEqual([await tasksOf(phone), authorization], [['tea!', 'milk', 'rice', 'late'], undefined])
  console.log('ok: after a sign-out the replication neither reads nor writes, also not as the next user')
})
