// For the tests that run the manual's examples.
import { readFileSync } from 'node:fs'

/** The code of a page's blocks in these languages, without those that are marked `not run`. */
export function blocksOf (page, ...languages) {
  const text = readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8')
  return [...text.matchAll(/^ *```(\w*)([^\n]*)\n(.*?)^ *```/gms)]
    .flatMap(([, language, mark, code]) => languages.includes(language) && !mark ? [code] : [])
}
