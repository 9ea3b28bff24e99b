import { startCluster } from '../../samples/local/cluster.js'

/** Starts a cluster with the table "notes", and makes a token for its documents. */
export async function startNotes (origin = 'http://127.0.0.1') {
  const cluster = await startCluster({ origin, tls: false })
  await cluster.request('PUT', '/v1/tables/notes', {})
  const { token } = await cluster.request('PUT', '/v1/tokens/editor', { role: 'write', on: ['notes/'] })
  const url = `${cluster.urls[0].replace('http', 'ws')}/v1/documents/notes`
  return { ...cluster, place: { url, protocols: ['raftcluster', `bearer.${token}`] } }
}
