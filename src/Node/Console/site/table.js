// Makes a table, or changes its definition if that is still the one shown. What the form does not know of it stays as
// it is.

import { exact, get, newKey, pathOf, refusal, send, tablePath, whole } from './api.js';
import { rowsLink } from './cells.js';
import { columnsForm, textsOf } from './columns.js';
import { confirm } from './dialog.js';
import { field, h, notice, set } from './dom.js';
import { draftOf, savedNotice } from './drafts.js';
import { many } from './format.js';
import { indexesPanel } from './indexes.js';
import { objectOf, tree } from './json.js';
import { button, crumbs, form, head, input, lifetime, select } from './parts.js';
import { may } from './rights.js';
import { homesOf, limitOf, termOf } from './table-input.js';

const KINDS = [
  ['leader', 'One leader', 'One order of writes, with transactions and history. Writes need a majority of the nodes.'],
  ['shared', 'Shared among sites', 'Several clusters write the rows, even while they can’t reach each other.'],
  ['leaderless', 'Leaderless', 'Any node accepts writes, also during elections. No transactions, history or feed.'],
];
const RULES = [
  ['newest', 'newest: the later write wins'],
  ['record', 'record: all versions are kept'],
  ['prompt', 'prompt: a writer must choose'],
  ['merge', 'merge: column by column'],
  ['home', 'home: one site writes each row'],
];

export const title = 'Table';

export function mount(root, { parts: [stated] }) {
  const name = stated || null;
  const page = lifetime();
  const place = h('div');
  const draft = draftOf(place);
  // The panel of the indexes, what ends it, and the part of the definition that it was built for.
  let [indexes, shown, indexed] = [null, null, null];
  root.append(
    crumbs(['Tables', '#/tables'], ...(name ? [[name, rowsLink(name)]] : [])),
    head(name ? `Definition of ${name}` : 'New table', !may('admin') && 'Only an administrator can define tables.'),
    ...page.said,
    place,
  );
  page.repeat(load, 2000);
  return page.end;

  /** Shows the stored definition, unless the form has changes by the time that it arrives. */
  function load() {
    return page.read(async signal => {
      const answer = name && (await send('GET', tablePath(name), { signal }));
      const found = tree(answer ? await whole(answer, 'text', signal) : '{}');
      // Without a leader the form does without the sites' names, until a later read has them.
      const sites = (may('admin') && (await get('/v1/sites?wait=1s', { signal }).catch(() => null))) || { items: [] };
      signal.throwIfAborted();
      const tag = answer?.headers.get('ETag');
      const version = JSON.stringify([tag, sites.name, sites.items.map(site => site.name)]);
      draft.follow(version, () => place.replaceChildren(formOf(found, tag, sites)));
      showIndexes(JSON.parse(found.text));
    });
  }

  function showIndexes(definition) {
    const basis = JSON.stringify([definition.columns, definition.sites, definition.leaderless]);
    if (basis === indexed) {
      return;
    }
    shown?.abort();
    indexes?.remove();
    [shown, indexed] = [new AbortController(), basis];
    if (definition.columns?.length > 0 && !definition.leaderless) {
      indexes = indexesPanel(definition, AbortSignal.any([page.signal, shown.signal]), indexes);
      place.after(indexes);
    }
  }

  function formOf(found, tag, sites) {
    const texts = textsOf(found);
    // The table and the definition that the next save replaces. They move on with each save.
    let [stored, was, terms, wasKind] = [name];
    baseOn(found);
    const called = input('table-name', { required: true });
    const kinds = KINDS.map(([value]) =>
      h('input', {
        type: 'radio',
        name: 'kind',
        value,
        checked: value === wasKind,
        disabled: name !== null && (value === 'leaderless') !== (wasKind === 'leaderless'),
      }),
    );
    const kind = () => kinds.find(radio => radio.checked).value;
    const own = input('own-site', { placeholder: 'eu' });
    const among = input('sites', {
      value: (was.sites ?? [sites.name, ...sites.items.map(site => site.name)]).filter(Boolean).join(', '),
      placeholder: 'eu, us',
    });
    const rule = select('conflicts', RULES, was.conflicts);
    const devices = h('input', { type: 'checkbox', checked: was.conflicts === 'merge' });
    const offline = h('label', { class: 'inline' }, devices, 'Merge writes of offline devices as sums, sets and maps');
    const homesWere = Object.entries(was.home ?? {})
      .map(([prefix, site]) => `${prefix}=${site}`)
      .join('\n');
    const homes = h('textarea', {
      id: 'homes',
      rows: 3,
      spellcheck: 'false',
      value: homesWere,
      placeholder: 'us/=us\n=eu',
    });
    const [n, w, r] = ['n', 'w', 'r'].map(term =>
      input(`term-${term}`, { value: was.leaderless?.[term] ?? '', placeholder: term === 'n' ? 'all' : 'majority' }),
    );
    const ttl = input('term-ttl', { value: was.leaderless?.ttl ?? '', placeholder: 'never' });
    const sloppy = h('input', { type: 'checkbox', checked: was.leaderless?.sloppy });
    const keys = select(
      'keys',
      [
        ['given', 'a UUID'],
        ['revision', 'the revision, so rows sort by age'],
      ],
      was.key,
    );
    const [maxRows, maxBytes] = ['maxRows', 'maxBytes'].map(limit =>
      input(limit, { value: texts.get(limit) ?? '', placeholder: 'no limit' }),
    );
    const columns = columnsForm(found.members.get('columns')?.items ?? [], arrange);

    /** Fields, each with when it applies. */
    const parts = [
      [
        field('This site’s name', own, 'this cluster has none yet, and keeps the one you give it'),
        () => kind() === 'shared' && sites.name === null,
      ],
      [field('Sites', among, 'the first one owns the definition'), () => kind() === 'shared'],
      [field('Conflicts', rule, 'how concurrent writes to a row are resolved'), () => kind() !== 'leader'],
      [field('Homes', homes, 'prefix=site, one per line'), () => kind() === 'shared' && rule.value === 'home'],
      ...[
        field('Replicas (n)', n),
        field('Disks for a write (w)', w),
        field('Replicas for a read (r)', r),
        field('Rows expire after', ttl, 'such as 30m or 7d'),
        h('label', { class: 'inline' }, sloppy, 'Accept fewer replicas when others are down (sloppy quorum)'),
      ].map(part => [part, () => kind() === 'leaderless']),
    ];
    const options = h(
      'div',
      { class: 'controls even' },
      parts.map(([part]) => part),
    );
    const limits = h(
      'section',
      { class: 'panel' },
      h('h2', {}, name === 'kv' ? 'Quota' : 'Keys and quota'),
      h(
        'div',
        { class: 'controls' },
        name !== 'kv' && field('A row without a key gets', keys),
        field('Quota of rows', maxRows),
        field('Quota of bytes', maxBytes, 'such as 5000 or 64MiB'),
      ),
    );
    const sheet = form(
      'stack',
      save,
      name !== 'kv' && [
        h(
          'section',
          { class: 'panel' },
          name === null && field('Table name', called),
          h(
            'fieldset',
            { class: 'kinds' },
            h('legend', {}, name ? 'Kind (can’t be changed to or from leaderless)' : 'Kind'),
            KINDS.map(([, text, about], at) =>
              h('label', {}, kinds[at], h('strong', {}, text), h('span', { class: 'hint' }, about)),
            ),
          ),
          options,
          offline,
        ),
        h(
          'section',
          { class: 'panel' },
          h('h2', {}, 'Columns'),
          h(
            'p',
            { class: 'hint' },
            'Without columns, a row is any JSON object. ' +
              'The defaults now and uuid become the time of the write and a new UUID.',
            name && ' A new column needs a constant default, or must allow null.',
          ),
          columns.element,
        ),
      ],
      limits,
      h(
        'div',
        { class: 'buttons' },
        h('button', { type: 'submit', class: 'primary' }, name ? 'Save the definition' : 'Create the table'),
        h('a', { class: 'button', href: '#/tables' }, 'Cancel'),
      ),
    );
    sheet.addEventListener('input', arrange);
    arrange();
    if (!may('admin')) {
      [...sheet.elements].forEach(each => set(each, each.localName === 'button' ? 'hidden' : 'disabled', true));
    }
    return sheet;

    function baseOn(node) {
      [was, terms] = [JSON.parse(node.text), textsOf(node.members.get('leaderless'))];
      wasKind = was.leaderless ? 'leaderless' : was.sites?.length > 0 ? 'shared' : 'leader';
    }

    function arrange() {
      rule.lastChild.disabled = kind() !== 'shared';
      rule.value = rule.selectedOptions[0]?.disabled ? 'newest' : rule.value;
      parts.forEach(([part, applies]) => set(part, 'hidden', !applies()));
      set(options, 'hidden', kind() === 'leader');
      set(offline, 'hidden', kind() !== 'leader');
      set(limits, 'hidden', kind() === 'leaderless');
      columns.showMerges(conflicts() === 'merge');
    }

    /** With one leader, only the writes of devices can conflict. */
    function conflicts() {
      if (kind() === 'leader') {
        return devices.checked ? 'merge' : undefined;
      }
      return rule.value;
    }

    function definition() {
      const quota =
        kind() === 'leaderless'
          ? []
          : [
              ['maxRows', limitOf(maxRows.value, false)],
              ['maxBytes', limitOf(maxBytes.value, true)],
            ];
      if (name === 'kv') {
        return objectOf(quota);
      }
      const quorums = new Map([
        ...terms,
        // A definition without n keeps the table's, so an emptied field must say what it shows.
        ['n', termOf(n.value) ?? (terms.has('n') ? '"all"' : undefined)],
        ['w', termOf(w.value)],
        ['r', termOf(r.value)],
        ['ttl', /^\s*never\s*$/i.test(ttl.value) ? undefined : termOf(ttl.value)],
        ['sloppy', sloppy.checked ? 'true' : undefined],
      ]);
      const shared = new Set([...among.value.split(/[\s,]+/), own.value.trim()].filter(Boolean));
      if (kind() === 'shared' && shared.size === 0) {
        throw refusal('No sites', 'name the sites that share the table');
      }
      const unshared = wasKind === 'shared' ? '[]' : undefined;
      const home = homes.value === homesWere ? texts.get('home') : homesOf(homes.value);
      return objectOf(
        new Map([
          ...texts,
          ...quota,
          ['columns', columns.json(conflicts() === 'merge') ?? (was.columns?.length === 0 ? '[]' : undefined)],
          ['key', kind() === 'leaderless' ? undefined : JSON.stringify(keys.value)],
          ['leaderless', kind() === 'leaderless' ? objectOf(quorums) : undefined],
          ['sites', kind() === 'shared' ? JSON.stringify([...shared]) : unshared],
          ['conflicts', JSON.stringify(conflicts())],
          ['home', kind() === 'shared' && rule.value === 'home' ? home : undefined],
        ]),
      );
    }

    async function save() {
      const lost = (was.columns ?? []).map(column => column.name).filter(column => !columns.names().includes(column));
      const left = (was.sites ?? []).filter(site => !among.value.split(/[\s,]+/).includes(site));
      const warnings = [
        lost.length > 0 &&
          columns.names().length > 0 &&
          `Rows no longer show ${lost.join(', ')}. A renamed column is a new one, without the old values.`,
        wasKind === 'shared' && kind() === 'leader' && 'This site stops sharing the table. Each site keeps its rows.',
        kind() === 'shared' && left.length > 0 && `The table is no longer shared with ${left.join(', ')}.`,
        Number(n.value) > 0 &&
          Number(n.value) < was.leaderless?.n &&
          `Each row keeps ${many(Number(n.value), 'replica')} instead of ${was.leaderless.n}. ` +
            'The others are deleted, so the table tolerates fewer disk failures.',
      ];
      const table = name ?? called.value.trim();
      const isNew = table !== stored;
      if (
        !isNew &&
        warnings.some(Boolean) &&
        !(await confirm(`Change ${table}?`, warnings, 'Change it', { danger: true }))
      ) {
        return;
      }
      await page.write(async () => {
        const [body, saved] = [definition(), draft.sending()];
        if (kind() === 'shared' && sites.name === null && own.value.trim() !== '') {
          await exact('PUT', pathOf('/v1/sites', own.value.trim()), { body: '{"own":true}' });
          sites.name = own.value.trim();
        }
        try {
          const condition = tag && !isNew ? { 'If-Match': tag } : { 'If-None-Match': '*' };
          const { revision } = await exact('PUT', tablePath(table), {
            body,
            headers: { 'Idempotency-Key': newKey(), ...condition },
          });
          [stored, tag] = [table, `"${revision}"`];
        } catch (failure) {
          if (failure.status !== 412) {
            throw failure;
          }
          return isNew
            ? notice('bad', h('strong', {}, `There is a table ${table} already. `), 'Nothing was changed.')
            : notice(
                'bad',
                h(
                  'p',
                  {},
                  h('strong', {}, 'Changed meanwhile. '),
                  'Somebody else changed this definition. Your changes were not saved.',
                ),
                h(
                  'div',
                  { class: 'buttons' },
                  button('Take theirs, drop mine', () => {
                    page.tell();
                    draft.settle();
                    load();
                  }),
                ),
              );
        }
        saved();
        baseOn(tree(body));
        if (name !== null) {
          await load();
        } else if (!draft.isChanged() && !page.signal.aborted) {
          location.hash = rowsLink(table);
          return null;
        }
        return savedNotice(`Saved the definition of ${table}.`, place, draft.isChanged);
      });
    }
  }
}
