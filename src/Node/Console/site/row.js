// One row: its value, changed only if it is still what was shown, and what came of that.

import { lastQuery } from './address.js';
import { get, newRowKey, readFreshOrLocal, rowPath, tablePath, unlessRefused } from './api.js';
import { folderCrumbs, folderOf, linkOf, rowsLink } from './cells.js';
import { copyFields } from './copies.js';
import { readDefinition } from './definition.js';
import { confirmDrop } from './dialog.js';
import { command, field, h, notice, saveBlob } from './dom.js';
import { savedNotice, TYPED_SINCE } from './drafts.js';
import { editor, fitting } from './editor.js';
import { expires } from './expiry.js';
import { number } from './format.js';
import { historyPanel } from './history.js';
import { objectOf, pretty, treeOrNull } from './json.js';
import { whileTrue } from './notices.js';
import { button, failureNotice, form, head, input, lifetime, muted, named, staleNotice } from './parts.js';
import { restoring } from './restoring.js';
import { mayWrite, mayWriteIn } from './rights.js';
import { rowFacts } from './row-facts.js';
import { confirmBringBack, confirmDelete, confirmNotJson } from './row-questions.js';
import { conflictNotice, rowWriter } from './saving.js';
import { raftctl } from './shell.js';
import { readable, storedOf, textOf } from './stored.js';
import { kindOf } from './types.js';

export const title = 'Row';

/** What was typed on while a row was created, for the page of that row. */
let carried = null;

/** What is known of a row from the response to its write, until it is read again. */
const writtenRow = (tag, expiry = {}) => ({ tag, revision: tag?.replaceAll('"', ''), expiry });

export function mount(root, { parts: [table = 'kv', ...names], query }) {
  // Links escape a key's slashes, but people who type an address do not.
  const key = names.length === 0 ? null : names.join('/');
  const page = lifetime();
  const [{ signal }, [said]] = [page, page.said];
  const [isJson, isNew] = [table !== 'kv', key === null];
  const folder = folderOf(key ?? query.get('prefix') ?? '');
  const isLocked = isNew ? !mayWriteIn(table) : !mayWrite(table, key);
  const facts = h('dl', { class: 'facts' });
  const type = input('content-type', {
    value: 'text/plain; charset=utf-8',
    list: 'content-types',
    oninput: () => {
      weigh();
      code.review();
    },
  });
  const name = input('key', { value: key ?? folder, required: !isJson, oninput: checkKey });
  const code = editor('value', isJson ? 'Row, as JSON' : 'Value', weigh);
  const value = code.area;
  name.readOnly = value.readOnly = type.readOnly = isLocked;
  const save = h('button', { type: 'submit', class: 'primary' }, isNew ? 'Create' : 'Save');
  const copies = copyFields(weigh, isNew);
  const past = isNew ? null : historyPanel(table, key, signal, !isLocked && bringBack);
  const sheet = form(
    'editor panel',
    () => submit(base),
    isNew && field('Key', name, isJson ? `if ${folder ? 'left as it is' : 'empty'}, a key is generated` : null),
    code.element,
    !isJson && field('Content type', type),
    h(
      'datalist',
      { id: 'content-types' },
      ['application/json', 'text/plain; charset=utf-8'].map(each => h('option', { value: each })),
    ),
    !isLocked && copies.box,
    h(
      'div',
      { class: 'buttons' },
      isLocked ? muted(`Your token may not ${isNew ? `write to ${table}` : 'change this row'}.`) : save,
      !isNew && [button('Reload', reload), button('Download', download)],
      h('a', { class: 'button', href: backLink() }, 'Back to the rows'),
      !isNew && !isLocked && button('Delete', askToDelete, { class: 'danger apart' }),
    ),
  );
  const heading = head(isNew ? `New row of ${table}` : named(key));
  root.append(folderCrumbs(table, folder), heading, ...page.said, facts, sheet);

  // `base` is the row that the editor shows, which must still be there at a write.
  // It is null if the node said that there is none, and undefined until the node has said anything.
  let [base, shown, shownType, ends] = [isNew ? null : undefined, '', type.value, '\n'];
  // `sent` is what the form held when the last write began. A retry sends that again, whatever was typed since.
  let [isCopied, sent] = [false, null];
  let [loading, defining] = [null, null];
  const write = rowWriter({
    table,
    isNew,
    copies,
    signal,
    sheet,
    tell,
    changed,
    submit,
    reload,
    isCopied: () => defined().then(() => isCopied),
    sending,
    key: () => sent.key,
    expires: () => Boolean(base) && expires(base.expiry),
    takeTheirs: () => load(true),
  });
  if (isNew) {
    code.set(isJson ? '{}' : '');
    checkKey();
    settle();
    page.read(defined);
  } else if (carried?.link === linkOf(table, key)) {
    code.set(carried.value);
    base = writtenRow(carried.tag);
    tell(notice('good', h('strong', {}, 'Created'), `.${TYPED_SINCE}`));
    load(false, carried.tag, { ...typedNow(), value: carried.sent });
  } else {
    load(true);
  }
  carried = null;
  page.end.isDirty = isChanged;
  return page.end;

  /** The kind of the table decides how a row is written, so a read of it that failed is made again. */
  function defined() {
    defining ??= define().catch(failure => {
      defining = null;
      throw failure;
    });
    return defining;
  }

  async function define() {
    const found = isJson ? await unlessRefused(get(`${tablePath(table)}?consistency=local`, { signal }), {}) : {};
    isCopied = copies.show(found.leaderless);
    if (isJson) {
      code.check = fitting(found.columns);
    }
    if (isNew && found.columns && !isChanged()) {
      const needed = found.columns.filter(column => column.default === undefined);
      value.value = pretty(
        objectOf(needed.map(column => [column.name, column.nullable ? 'null' : kindOf(column).blank()])),
      );
      settle();
    }
    code.review();
    if (past && !isCopied && !signal.aborted) {
      root.append(past.element);
    }
  }

  function isChanged() {
    return value.value !== shown || type.value !== shownType || copies.query() !== null;
  }

  function typedNow() {
    return { name: name.value, value: value.value, type: type.value, expiry: copies.query() };
  }

  /** The name of the folder, which the form begins with, is not yet a key. */
  function isKeyMissing() {
    return isNew && folder !== '' && name.value === folder;
  }

  function checkKey() {
    name.setCustomValidity(!isJson && isKeyMissing() ? `Add the row’s name after ${folder}` : '');
  }

  function sending() {
    sent = { ...typedNow(), key: key ?? (isKeyMissing() ? folder + newRowKey() : name.value) };
  }

  /** The last search, if the row may have been opened from it; else the row's folder. */
  function backLink() {
    const search = lastQuery(rowsLink(table));
    return search.size > 0 && (key ?? folder).startsWith(search.get('prefix') ?? '')
      ? `${rowsLink(table)}?${search}`
      : rowsLink(table, folder);
  }

  /** That much is saved, or is not wanted any more. What differs from it stays in the form, as a change. */
  function settle(typed = typedNow()) {
    [shown, shownType] = [typed.value, typed.type];
    if (copies.query() === typed.expiry) {
      copies.clear();
    }
    weigh();
    code.review();
  }

  function weigh() {
    code.isJson = isJson || /[/+]json\b/i.test(type.value) || (/^\s*[{[]/.test(shown) && treeOrNull(shown) !== null);
    const isIdle = value.readOnly || (base !== null && !isChanged());
    if (isIdle && document.activeElement === save) {
      value.focus();
    }
    save.disabled = isIdle;
  }

  async function reload() {
    if (!isChanged() || (await confirmDrop('The editor then shows the row as it is now.'))) {
      await load(true);
    }
  }

  /**
   * @param written the tag of this page's own write, if the read follows one
   * @param typed what the row may replace in the form
   */
  function load(clears, written = null, typed = typedNow()) {
    const outdated = clears ? [...said.children] : [];
    loading = page.read(own => read(own, outdated, written, typed));
    return loading;
  }

  async function read(own, outdated, written, typed) {
    sheet.setAttribute('aria-busy', 'true');
    try {
      await defined();
      const { answer, stale } = await readFreshOrLocal(rowPath(table, key), own);
      const found = await storedOf(answer, own);
      await readColumns(own).catch(() => null);
      own.throwIfAborted();
      said.tell(
        ...[...said.children].filter(each => !outdated.includes(each)),
        ...[stale && staleNotice(answer, stale), found.hasConflicts && conflictNotice(table, key)].filter(Boolean),
      );
      // What was typed during the read stays, and is based on no row that its writer has not seen.
      if (value.value === typed.value || found.tag === written) {
        base = found;
        facts.replaceChildren(...rowFacts(table, base, isCopied, answer.headers.get('Raft-Node')));
        fill(typed);
      }
    } catch (failure) {
      if (!own.aborted && !base?.raw) {
        facts.replaceChildren();
      }
      if (own.aborted || failure.problem?.code !== 'absent') {
        throw failure;
      }
      const advice = isLocked ? '' : ' Saving creates it.';
      base = null;
      facts.replaceChildren();
      said.tell(notice('warn', h('strong', {}, 'There is no such row'), `. It may have been deleted.${advice}`));
    } finally {
      if (!own.aborted) {
        sheet.removeAttribute('aria-busy');
        weigh();
        past?.reload();
      }
    }
  }

  /** The table's columns as they are now. The editor checks by them from then on. */
  async function readColumns(reading) {
    if (!isJson) {
      return undefined;
    }
    const { columns } = await readDefinition(table, reading);
    code.check = fitting(columns);
    code.review();
    return columns;
  }

  function fill(typed) {
    const { text, why } = textOf(base.raw);
    const stored = why ? '' : readable(base.raw, isJson).replaceAll('\r\n', '\n');
    ends = text?.includes('\r\n') ? '\r\n' : '\n';
    if (type.value === typed.type) {
      type.value = base.type;
    }
    if (value.value === typed.value) {
      [value.value, value.readOnly] = [stored, isLocked || why !== null];
    }
    settle({ ...typed, value: stored, type: base.type });
    if (why) {
      const run = isJson ? raftctl('row get', table, key) : raftctl('get', key);
      said.append(
        notice(
          'warn',
          `The value can’t be shown or edited here: ${why}. Download it`,
          ...(run ? [', or ', command(run)] : ['.']),
        ),
      );
    }
  }

  async function submit(seen) {
    if (!code.isSound() && (isJson || !(await confirmNotJson()))) {
      return;
    }
    const text = ends === '\n' ? value.value : value.value.replaceAll('\n', ends);
    await write(
      { raw: new TextEncoder().encode(text), type: isJson ? 'application/json' : type.value, isTyped: true },
      seen,
    );
  }

  async function bringBack(old) {
    if (base === undefined) {
      return tellUnread();
    }
    let restored;
    try {
      restored = restoring(old, base, await readColumns(signal));
    } catch (failure) {
      return tell(failureNotice(failure));
    }
    const { raw, misfit } = restored;
    if (!(await confirmBringBack(old, restored, isChanged()))) {
      return;
    }
    if (misfit) {
      code.set(readable(raw, true));
      weigh();
      value.focus();
    } else {
      await write({ ...old, raw }, base);
    }
  }

  function tell(what) {
    if (!signal.aborted) {
      said.tell(what);
    }
  }

  function tellUnread() {
    const refused = notice('warn', 'This page has not read the row yet. Reload it first.');
    tell(whileTrue(refused, () => base !== null && !base?.raw));
    said.review();
  }

  async function askToDelete() {
    await loading;
    if (base === undefined) {
      tellUnread();
    } else if (base === null) {
      tell(notice('warn', 'There is no row to delete.'));
    } else if (await confirmDelete(table, key, base, isCopied, isChanged())) {
      await write(null, base);
    }
  }

  async function changed(method, answer, done) {
    const where = isCopied ? `, on ${answer.headers.get('Raft-Copies').replace('/', ' of ')} disks` : '';
    if (method === 'DELETE' && done.deleted === false) {
      tell(notice('warn', h('strong', {}, 'Not deleted. '), 'Somebody changed or deleted the row meanwhile.'));
      await load(false);
    } else if (method === 'DELETE') {
      tell(
        notice('good', h('strong', {}, 'Deleted'), isCopied ? `${where}.` : ` in revision ${number(done.revision)}.`),
      );
      [base, value.readOnly] = [null, false];
      if (value.value === sent.value) {
        value.value = '';
      }
      settle({ ...sent, value: '' });
      facts.replaceChildren();
      past.reload();
    } else if (isNew) {
      created(answer);
    } else {
      base = writtenRow(answer.headers.get('ETag'), base?.expiry);
      settle(sent);
      const version = `${isCopied ? '' : `revision ${number(done.revision)}, `}version ${number(done.version)}`;
      tell(savedNotice(notice('good', h('strong', {}, 'Saved'), ` as ${version}${where}.`), sheet, isChanged));
      await load(false, base.tag, sent);
    }
  }

  function created(answer) {
    const made = (answer.headers.get('Location') ?? new URL(answer.url).pathname).split('/rows/').at(-1);
    const [link, now] = [linkOf(table, sent.key || decodeURIComponent(made)), typedNow()];
    if (['name', 'type', 'expiry'].some(part => now[part] !== sent[part])) {
      // The form has become the draft of another row.
      tell(notice('good', h('strong', {}, 'Created '), h('a', { href: link }, 'the row'), `.${TYPED_SINCE}`));
      return;
    }
    if (now.value !== sent.value) {
      carried = { link, tag: answer.headers.get('ETag'), value: now.value, sent: sent.value };
    }
    settle();
    location.hash = link;
  }

  async function download() {
    await loading;
    if (base === null) {
      tell(notice('warn', 'There is no row to download.'));
    } else if (base?.raw) {
      saveBlob(new Blob([base.raw], { type: 'application/octet-stream' }), key.split('/').at(-1) || 'value');
    } else {
      tellUnread();
    }
  }
}
