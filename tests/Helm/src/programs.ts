import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, openSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

/** The repository's root. */
export const root = fileURLToPath(new URL('../../..', import.meta.url))

/** A folder for this test file. .ci/helm removes it. */
export const scratch = mkdtempSync(join(tmpdir(), 'helm-'))

/** Runs a program to its end, and returns its output. A failure has all that the program printed. */
export function run(program: string, args: string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { cwd: root, maxBuffer: 1 << 26, timeout: 300_000 }, (error, output) => {
      if (error) reject(new Error(`${error.message}${output}`))
      else resolve(output)
    })
    // A program may exit without reading its input.
    child.stdin?.on('error', () => undefined).end(input)
  })
}

/** Starts a server, whose log goes to the scratch folder. */
export function start(program: string, args: string[]): ChildProcess {
  const log = openSync(join(scratch, `${program}.log`), 'a')
  return spawn(program, args, { cwd: scratch, stdio: ['ignore', log, log] })
}

export async function kill(server: ChildProcess): Promise<void> {
  if (server.kill('SIGKILL')) await once(server, 'exit')
}

/** Repeats a check until it passes. Its last failure is the cause of a timeout. */
export async function until(check: () => Promise<unknown>, seconds = 120, pause = 200): Promise<void> {
  const deadline = performance.now() + seconds * 1000
  for (;;) {
    try {
      await check()
      return
    } catch (error) {
      if (performance.now() > deadline) throw error
      await setTimeout(pause)
    }
  }
}

export interface Response { status: number, body: string }

/** Sends one request on a connection of its own. */
export function send(url: string, options: https.RequestOptions = {}, body?: string): Promise<Response> {
  return new Promise((resolve, reject) => {
    const client = url.startsWith('https:') ? https : http
    client.request(url, { agent: false, signal: AbortSignal.timeout(60_000), ...options }, response => {
      text(response).then(body => resolve({ status: response.statusCode ?? 0, body }), reject)
    }).on('error', reject).end(body)
  })
}
