// What the nodes know of their backups, and a backup to take along.

import { Refusal, send } from './api.js';
import { command, field, h, keyed, notice, setText } from './dom.js';
import { bytes, duration, moment, number } from './format.js';
import { shown } from './token.js';
import { head } from './parts.js';
import { follow } from './watch.js';

const COLUMNS = ['Node', 'Location', 'Newest', 'Created', 'Up to revision', 'Size', 'Next', 'Archive', 'Failure'];

export const title = 'Backups';

const progress = ({ bytes: written, expectedBytes }) =>
  `being written: ${bytes(written)}${expectedBytes ? ` of about ${bytes(expectedBytes)}` : ''}`;

function archiveLag({ archivedRevision, archiveLagSeconds, leaderlessTables }) {
  if (archiveLagSeconds === undefined) return 'off';
  if (archivedRevision === undefined) return 'waiting for its first backup';
  const leftOut = leaderlessTables ? '; leaderless tables are saved only up to the newest backup' : '';
  return `revision ${number(archivedRevision)}, ${duration(archiveLagSeconds * 1000)} behind${leftOut}`;
}

export function mount(root) {
  const said = h('div', { id: 'outcome', 'aria-live': 'polite' });
  const body = h('tbody');
  const since = h('input', { id: 'since', inputmode: 'numeric', pattern: '[0-9]*', autocomplete: 'off' });
  const local = h('input', { type: 'checkbox', id: 'local' });
  const history = h('p', { class: 'hint' });
  const take = h('button', { type: 'submit', class: 'primary' }, 'Download');
  root.append(
    head(title, 'Download a backup, and see the nodes’ scheduled backups.'),
    said,
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Take a backup now'),
      h(
        'p',
        {},
        'One file with every row and its history, made by this page’s node while writes continue. ' +
          'It has everything that was acknowledged before it began.',
      ),
      h(
        'form',
        {
          class: 'controls',
          onsubmit: event => {
            event.preventDefault();
            download();
          },
        },
        field('Only changes since revision', since, 'leave empty for a full backup'),
        h('label', { class: 'inline' }, local, ' Local backup: needs no leader, but may lack the newest writes'),
        h('div', { class: 'buttons' }, take),
      ),
      history,
      h(
        'p',
        { class: 'hint' },
        'Check it before you rely on it: ',
        command('raftctl backup verify FILE'),
        '. A restore makes a new cluster: ',
        command('raftctl backup restore FILE --data ./r1 --node r1'),
      ),
    ),
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Scheduled backups'),
      h(
        'div',
        { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Backups of the nodes' },
        h(
          'table',
          { class: 'cards' },
          h(
            'thead',
            {},
            h(
              'tr',
              {},
              COLUMNS.map(each => h('th', { scope: 'col' }, each)),
            ),
          ),
          body,
        ),
      ),
      h(
        'p',
        { class: 'hint' },
        'Enable them with --backup-folder or --backup-url. --archive-every adds continuous backups.',
      ),
    ),
  );
  return follow(draw);

  function draw({ nodes, self }) {
    keyed(
      body,
      nodes,
      node => node.id,
      node =>
        h(
          'tr',
          {},
          h('th', { scope: 'row' }, node.id),
          COLUMNS.slice(1).map(name => h('td', { 'data-name': name })),
        ),
      (row, { view }) => {
        const made = view?.backup;
        const told = !view
          ? ['does not respond']
          : !made
            ? ['not configured']
            : [
                made.folder,
                made.file ? `${made.kind}: ${made.file}` : 'none yet',
                moment(made.at),
                number(made.revision),
                bytes(made.bytes),
                made.upload ? progress(made.upload) : moment(made.next),
                archiveLag(made),
                made.error ?? 'none',
              ];
        COLUMNS.slice(1).forEach((_, at) => setText(row.children[at + 1], told[at] ?? '–'));
      },
    );
    setText(
      history,
      self?.view
        ? `${self.id} is at revision ${number(self.view.revision)} and can make incremental backups since ` +
            `revision ${number(self.view.oldestRevision)} or later.`
        : '',
    );
  }

  /**
   * Asked for once to see whether it is refused, and then handed to the browser, which writes it to a file as it comes.
   */
  async function download() {
    const asked = new URLSearchParams();
    if (since.value) {
      asked.set('since', since.value);
    }
    if (local.checked) {
      asked.set('consistency', 'local');
    }
    const path = `/v1/snapshot${asked.size > 0 ? `?${asked}` : ''}`;
    if (shown()) {
      const more = [since.value && ` --since ${since.value}`, local.checked && ' --local'].filter(Boolean).join('');
      said.replaceChildren(
        notice(
          '',
          'A browser download can’t send your token. Run this command instead: ',
          command(`raftctl backup save backup.raftbackup${more}`),
        ),
      );
      return;
    }
    const trial = new AbortController();
    take.disabled = true;
    try {
      const answer = await send('GET', path, { signal: trial.signal, patience: 30_000 });
      const name = /filename="([^"]+)"/.exec(answer.headers.get('Content-Disposition') ?? '')?.[1] ?? '';
      trial.abort();
      h('a', { href: path, download: name }).click();
      said.replaceChildren(notice('good', h('strong', {}, name), ' is being downloaded by the browser.'));
    } catch (failure) {
      const { problem } = failure;
      said.replaceChildren(
        notice(
          'bad',
          h('p', {}, h('strong', {}, problem?.title ?? 'No response'), `: ${failure.message}`),
          failure instanceof Refusal &&
            problem.oldestRevision !== undefined &&
            h('p', {}, `The oldest base revision for an incremental backup is ${number(problem.oldestRevision)}.`),
        ),
      );
    } finally {
      take.disabled = false;
    }
  }
}
