// The dead letters of a subscription: each with its event, and the progress of delivering them again.

import { exact, send, whole } from './api.js';
import { linkTo } from './cells.js';
import { confirm } from './dialog.js';
import { h, set, setText } from './dom.js';
import { many, moment, number } from './format.js';
import { pretty, tree } from './json.js';
import { action, button, grid, pager } from './parts.js';
import { mayManage } from './rights.js';
import { visible } from './shell.js';
import { subscriptionPath } from './subscriptions.js';
import { lookAtDetails } from './watch.js';

const PAGE = 20;

/**
 * @param show reads the page again
 * @returns `elements`, and `load(status, signal)`; the status is null for a subscription that does not exist
 */
export function deadLetters(name, page, show) {
  const pages = pager(show);
  const list = grid(
    'Dead letters',
    [
      { name: 'Row', class: 'wraps', cell: ({ event }) => linkTo(event.table, event) },
      {
        name: 'Change',
        cell: ({ event }) => `${event.expired ? 'expire' : event.op}, revision ${number(event.revision)}`,
      },
      { name: 'Why', class: 'wraps', cell: letter => visible(letter.why) },
      { name: 'Given up', cell: letter => moment(letter.at) },
      { name: 'Attempts', class: 'number', cell: letter => number(letter.attempts) },
      { name: 'Actions', class: 'acts', cell: letter => action('Show the event', letter.id, () => open(letter)) },
    ],
    letter => letter.id,
  );
  const acts = h(
    'div',
    { class: 'buttons', hidden: true },
    button('Deliver them again', replay),
    button('Discard them …', discard, { class: 'danger' }),
  );
  const progress = h('p', { id: 'replay-progress', role: 'status' });
  const one = h('section', { class: 'panel', id: 'letter', hidden: true });
  let [status, openId] = [null, null];
  return {
    elements: [h('div', { class: 'below' }, h('h2', {}, 'Dead letters'), acts), progress, list, pages.element, one],
    load,
  };

  async function load(found, signal) {
    const { items, next } = found?.dead > 0 ? await readPage(signal) : { items: [] };
    // The alarm about dead letters must not lag behind this page.
    if (status && (status.dead !== found?.dead || status.replaying !== found?.replaying)) {
      lookAtDetails();
    }
    status = found;
    if (pages.show(next, items.length)) {
      list.show(items, 'There are no dead letters.');
    }
    set(one, 'hidden', !items.some(letter => letter.id === openId));
    set(acts, 'hidden', !(found?.dead > 0 && mayManage(found)));
    setText(progress, found?.replaying > 0 ? progressOf(found) : '');
  }

  /** Events are kept as their text, so that no digit is lost. */
  async function readPage(signal) {
    const after = pages.at === null ? '' : `&after=${encodeURIComponent(pages.at)}`;
    const answer = await send('GET', `${subscriptionPath(name)}/dead?limit=${PAGE}${after}`, { signal });
    const { members } = tree(await whole(answer, 'text', signal));
    const letterOf = node => ({ ...JSON.parse(node.text), text: node.members.get('event').text });
    return { items: members.get('items').items.map(letterOf), next: members.get('next')?.string };
  }

  function open({ id, text }) {
    openId = id;
    const lines = pretty(text).split('\n').map(visible);
    const heading = h('h2', { tabindex: -1 }, `Event ${id}`);
    one.replaceChildren(heading, h('pre', { class: 'theirs', tabindex: 0 }, lines.join('\n')));
    one.hidden = false;
    heading.focus();
  }

  async function replay() {
    await page.write(async () => {
      const { state, definition } = await exact('POST', `${subscriptionPath(name)}/replay`, { body: '{"dead":true}' });
      // With "stop", a letter that blocks its key waits for a resume, which must not also end a pause.
      if (definition.onFailure === 'stop' && state === 'active') {
        await exact('POST', `${subscriptionPath(name)}/resume`);
      }
      return 'Queued the dead letters. Each one leaves the list once its delivery succeeds.';
    });
    await show();
  }

  async function discard() {
    const loss = () => [
      `That is ${many(status?.dead ?? 0, 'dead letter')}, on all pages. These events are never delivered.`,
    ];
    if (await confirm(`Discard the dead letters of ${name}?`, loss, 'Discard them', { danger: true })) {
      await page.write(async () => {
        await exact('DELETE', `${subscriptionPath(name)}/dead`);
        return 'Discarded the dead letters.';
      });
      await show();
    }
  }
}

function progressOf({ dead, replaying, state, definition }) {
  const waiting = definition.push ? 'The webhook is getting them.' : 'They wait for a worker to finish them.';
  return (
    `Queued for delivery: ${number(replaying)} of ${many(dead, 'dead letter')}. ` +
    (state === 'active' ? waiting : `Nothing is delivered while the subscription is ${state}.`)
  );
}
