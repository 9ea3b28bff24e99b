// A program as a user of the generated types writes it. It is compiled, and never run.
import createClient from 'openapi-fetch';
import type { paths } from './obj/api.js';

const client = createClient<paths>({ baseUrl: 'http://127.0.0.1:8001' });

export async function countVisit(): Promise<boolean> {
  const { data, error } = await client.POST('/v1/txn', { body: { then: [{ op: 'add', key: 'visits' }] } });
  if (error) {
    throw new Error(`${error.code}: ${error.outcome}`);
  }
  return data !== undefined && 'succeeded' in data && data.succeeded;
}

export async function takeLock(name: string): Promise<number | undefined> {
  const { data } = await client.PUT('/v1/locks/{name}', { params: { path: { name }, query: { ttl: '10s' } } });
  return data?.fence;
}

export async function saveUser(key: string, name: string): Promise<unknown> {
  const params = { path: { table: 'users', key } };
  await client.PUT('/v1/tables/{table}/rows/{key}', { params, body: { name } });
  const { data } = await client.GET('/v1/tables/{table}/rows/{key}', { params });
  return data?.name;
}

export async function findLeader(): Promise<string | undefined> {
  const { data } = await client.GET('/v1/cluster');
  return data?.leader?.url;
}

// @ts-expect-error The types know which operations there are.
export const misspelt = () => client.POST('/v1/txn', { body: { then: [{ op: 'ad', key: 'visits' }] } });
