// Checks a CycloneDX list against the schema of its version: node validate.mjs FILE
import { readFileSync } from 'node:fs'
import { JsonStrictValidator } from '@cyclonedx/cyclonedx-library/Validation'

const text = readFileSync(process.argv[2], 'utf8')
const errors = await new JsonStrictValidator(JSON.parse(text).specVersion).validate(text)
if (errors !== null) {
  console.error(errors)
  process.exit(1)
}
