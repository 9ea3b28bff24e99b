// Writes the API's types from the description in a Release build of the node. RAFTCLUSTER_OPENAPI names another.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import openapiTS, { astToString } from 'openapi-typescript'

const description = process.env.RAFTCLUSTER_OPENAPI ?? '../../src/Node/bin/Release/net11.0/openapi.json'
if (!existsSync(description)) {
  console.error(`${description} is missing: run 'dotnet build -c Release' in the repository, `
    + 'or save the output of \'raftcluster-node openapi\' and name that file in RAFTCLUSTER_OPENAPI')
  process.exit(1)
}

// Without emptyObjectsUnknown, a row would be an object that has no members.
const options = { defaultNonNullable: false, emptyObjectsUnknown: true }
const types = await openapiTS(JSON.parse(readFileSync(description, 'utf8')), options)
mkdirSync('src/generated', { recursive: true })
writeFileSync('src/generated/api.ts', astToString(types))
