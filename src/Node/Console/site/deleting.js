// Deletes rows unless they have changed since they were shown.

import { absent, exact, newKey, refusal, rowPath } from './api.js';
import { many } from './format.js';
import { fetchRow } from './stored.js';

export async function deleteTogether(table, rows) {
  const address = ({ key, key64 }) => ({ table, ...(key64 ? { key64 } : { key }) });
  const conditions = rows.map(row => JSON.stringify(address(row)).replace(/}$/, `,"revision":${row.revision}}`));
  const body = `{"if":[${conditions}],"then":${JSON.stringify(rows.map(row => ({ op: 'delete', ...address(row) })))}}`;
  if (!(await exact('POST', '/v1/txn', { body, headers: { 'Idempotency-Key': newKey() } })).succeeded) {
    throw refusal('Changed meanwhile', 'another client changed one of these rows. The list now shows them as they are');
  }
}

export async function deleteEach(table, rows) {
  for (const [done, { key, revision }] of rows.entries()) {
    try {
      const now = await fetchRow(rowPath(table, key));
      if (now !== null && now.revision !== String(revision)) {
        throw refusal('Changed meanwhile', `another client changed ${key}`);
      }
      if (now !== null) {
        // The browser may send this twice, and the second one finds no row.
        const headers = now.context ? { 'Raft-Resolve': now.context } : {};
        await exact('DELETE', rowPath(table, key), { headers }).catch(absent);
      }
    } catch (failure) {
      if (done > 0) {
        failure.message += `. The ${many(done, 'row')} before ${key} went`;
        failure.problem &&= { ...failure.problem, outcome: failure.isUnknown ? 'unknown' : null };
      }
      throw failure;
    }
  }
}
