// What a row's page asks before it writes.

import { confirm } from './dialog.js';
import { number } from './format.js';
import { raftctl } from './shell.js';

const DROPS_DRAFT = 'What you typed in the editor is dropped.';

export const confirmNotJson = () =>
  confirm('Save it although it is not JSON?', ['Programs that read this value as JSON will fail.'], 'Save it anyway');

/** @param restored what restoring.js makes of the old version */
export const confirmBringBack = (old, { misfit, sentences }, hasDraft) =>
  confirm(
    `Bring back revision ${number(old.revision)}?`,
    [
      misfit
        ? `It does not fit the table any more: ${misfit}. It opens in the editor, where you can correct and save it.`
        : 'Its value is written as a new version, so the history loses nothing.',
      ...sentences,
      hasDraft && DROPS_DRAFT,
    ],
    misfit ? 'Edit it' : 'Bring it back',
  );

/** @param isCopied whether the table is leaderless */
export function confirmDelete(table, key, { revision }, isCopied, hasDraft) {
  const effects = isCopied
    ? [`The row is deleted from all replicas of ${table}. This table keeps no history.`]
    : [
        `The row is deleted from ${table} on all nodes, if it is still what is shown here (revision ${revision}).`,
        'You can bring it back from its history until that is compacted.',
      ];
  return confirm(`Delete ${key}?`, [...effects, hasDraft && DROPS_DRAFT], 'Delete the row', {
    danger: true,
    run: table === 'kv' ? raftctl('delete', key) : raftctl('row delete', table, key),
  });
}
