// What the nodes know of their backups, and a backup to take along.

import { CutOff, linkBackup, saveBackup } from './backup-file.js';
import { command, field, h, keyed, notice, setText } from './dom.js';
import { bytes, duration, moment, number } from './format.js';
import { outcomeBox, whileTrue } from './notices.js';
import { button, failureNotice, head } from './parts.js';
import { may } from './rights.js';
import { follow, state } from './watch.js';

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
  const said = outcomeBox();
  const body = h('tbody');
  const since = h('input', { id: 'since', inputmode: 'numeric', pattern: '[0-9]*', autocomplete: 'off' });
  const local = h('input', { type: 'checkbox', id: 'local' });
  const history = h('p', { class: 'hint' });
  const take = h('button', { type: 'submit', class: 'primary' }, 'Download');
  const cancel = button('Cancel', () => running.abort(), { hidden: true });
  const received = h('p', { id: 'received' });
  let running = null;
  root.append(
    head(
      title,
      may('admin')
        ? 'Download a backup, and see the nodes’ scheduled backups.'
        : 'The nodes’ scheduled backups. Only an administrator can download a backup.',
    ),
    said,
    h(
      'section',
      { class: 'panel', hidden: !may('admin') },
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
        h('div', { class: 'buttons' }, take, cancel),
      ),
      received,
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
  const unfollow = follow(draw);
  const end = () => {
    unfollow();
    running?.abort();
  };
  end.isDirty = () => running !== null;
  end.loses = 'The backup is not complete yet, and leaving cancels its download.';
  return end;

  function draw({ nodes, self }) {
    said.review();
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

  async function download() {
    const asked = new URLSearchParams();
    if (since.value) {
      asked.set('since', since.value);
    }
    if (local.checked) {
      asked.set('consistency', 'local');
    }
    const run = `raftctl backup save FILE${since.value && ` --since ${since.value}`}${local.checked ? ' --local' : ''}`;
    running = new AbortController();
    [take.disabled, cancel.hidden] = [true, false];
    said.tell();
    setText(received, 'The node is preparing the backup.');
    try {
      const path = `/v1/snapshot${asked.size > 0 ? `?${asked}` : ''}`;
      if (await linkBackup(path, running.signal)) {
        said.tell(notice('good', 'The backup is being downloaded by the browser.'));
        return;
      }
      const { name, size } = await saveBackup(path, running.signal, count =>
        setText(received, `Received ${bytes(count)}.`),
      );
      said.tell(
        notice('good', h('strong', {}, name), ` (${bytes(size)}) is complete, and is in the browser’s downloads.`),
      );
    } catch (failure) {
      said.tell(running.signal.aborted ? notice('', 'Cancelled. No file was saved.') : whyNone(failure, run));
    } finally {
      running = null;
      [take.disabled, cancel.hidden] = [false, true];
      setText(received, '');
    }
  }
}

function whyNone(failure, run) {
  if (failure instanceof CutOff) {
    return notice(
      'bad',
      h('p', {}, h('strong', {}, 'The download was cut off'), `: ${failure.message}. No file was saved.`),
      h('p', {}, 'Try again, or run ', command(run)),
    );
  }
  if (failure.problem?.code === 'no-leader') {
    const advice = 'This node may lack acknowledged writes. Choose “Local backup” to back it up as it is.';
    return whileTrue(notice('bad', h('strong', {}, 'No leader. '), advice), () => !state.self?.view?.leader);
  }
  return state.failure ? whileTrue(failureNotice(failure), () => state.failure) : failureNotice(failure);
}
