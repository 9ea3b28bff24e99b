// The page: which view is shown, what is said above it, and the theme.

import { followAddress, query } from './address.js';
import { confirm } from './dialog.js';
import { command, h, keyed, set, setText, svg } from './dom.js';
import { hasDraft } from './drafts.js';
import { keepFocus } from './focus.js';
import { age, timeOfDay } from './format.js';
import { byCause, findings } from './health.js';
import { views } from './views.js';
import { follow, run, state } from './watch.js';

const OLD_MS = 4000;

const main = document.getElementById('main');
let [leave, isFirst] = [null, true];

const menu = document.getElementById('menu');
const opener = document.getElementById('open-menu');

/** On a narrow screen the menu is folded away. */
function unfold(isOpen) {
  menu.classList.toggle('open', isOpen);
  set(opener, 'aria-expanded', String(isOpen));
}

function fillMenu() {
  const listed = Object.entries(views).filter(([, view]) => view.icon);
  for (const group of new Set(listed.map(([, view]) => view.group))) {
    menu.append(
      h(
        'div',
        {},
        group && h('p', {}, group),
        listed
          .filter(([, view]) => view.group === group)
          .map(([name, view]) =>
            h(
              'a',
              { href: `#/${name}`, 'data-view': name, hidden: Boolean(view.isUsed) },
              svg('svg', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: view.icon })),
              view.page.title,
            ),
          ),
      ),
    );
  }
  opener.addEventListener('click', () => unfold(!menu.classList.contains('open')));
  menu.addEventListener('click', ({ target }) => {
    // The link to the page that is shown changes no address.
    if (target.closest('a')?.hash === location.hash) {
      unfold(false);
      main.querySelector('h1')?.focus();
    }
  });
}

/** Lists a feature's page once it is in use or open. It then stays, so that the menu holds still during a failure. */
function reveal(now) {
  for (const link of menu.querySelectorAll('a[hidden]')) {
    link.hidden = !link.hasAttribute('aria-current') && !views[link.dataset.view].isUsed(now);
  }
}

/** A part of the address; one that somebody spoilt stands for itself. */
function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function show() {
  const [path] = location.hash.replace(/^#\/?/, '').split('?');
  const [name, ...parts] = path.split('/').map(decoded);
  const known = Object.hasOwn(views, name) ? name : 'overview';
  const { page, under = known } = views[known];
  const choosing = document.activeElement.localName === 'select' ? document.activeElement.id : '';
  leave?.();
  unfold(false);
  main.replaceChildren();
  leave = page.mount(main, { parts, query: query() });
  document.title = `${page.title} – RaftCluster`;
  menu.querySelectorAll('a').forEach(link => set(link, 'aria-current', link.dataset.view === under ? 'page' : null));
  reveal(state);
  if (!isFirst) {
    // Arrow keys go on through a list of tables, although each one opens a view.
    const same = choosing && document.getElementById(choosing);
    (same || main.querySelector('h1'))?.focus();
  }
  isFirst = false;
}

const isDirty = () => leave?.isDirty?.() || hasDraft(main);

const mayLeave = () =>
  confirm('Leave without saving?', ['What you changed here is not saved, and is lost when you leave.'], 'Leave', {
    danger: true,
  });

document.getElementById('skip').addEventListener('click', event => {
  event.preventDefault();
  (main.querySelector('h1') ?? main).focus();
});

/** What this page's node is, and how old what is shown is. */
function head(now) {
  const { survey, self, at, failure } = now;
  setText(document.getElementById('cluster-name'), self?.view?.name ?? 'RaftCluster');
  const where = document.getElementById('where');
  const isOld = failure !== null && at !== null && Date.now() - at.getTime() > OLD_MS;
  document.body.classList.toggle('old', isOld || (failure !== null && at === null));
  set(where, 'data-state', failure !== null || (survey !== null && !now.leader) ? 'bad' : 'good');
  setText(
    where,
    survey === null
      ? failure
        ? `no response: ${failure}`
        : 'asking the node'
      : isOld
        ? `${survey.node} does not respond; as of ${timeOfDay(at)}, ${age(Date.now() - at.getTime())} ago`
        : `${survey.node}, ${self?.view?.role ?? 'not a member'}${now.leader || !self?.view ? '' : ', no leader'}`,
  );
}

function alarms(now) {
  const line = () => h('article', {}, h('strong'), h('span'), h('span'));
  keyed(
    document.getElementById('alarms'),
    byCause(findings(now), [...now.nodes, ...now.reports]),
    ([cause, group]) => (group.length > 1 ? `${cause}-all` : group[0].id),
    ([, group]) => (group.length > 1 ? h('details', {}, h('summary', {}, h('strong'), h('span')), h('div')) : line()),
    (child, [, group]) => {
      child.className = `alarm ${group[0].level}`;
      if (group.length === 1) {
        say(child, group[0]);
        return;
      }
      setText(child.firstChild.firstChild, group[0].what);
      setText(child.firstChild.lastChild, ` and ${group.length - 1} more`);
      keyed(child.lastChild, group, finding => finding.id, line, say);
    },
  );
}

function say(line, finding) {
  const [what, todo, run_] = line.children;
  setText(what, finding.what);
  setText(todo, ` ${finding.todo} `);
  if (run_.textContent !== (finding.run ?? '')) {
    run_.replaceChildren(...(finding.run ? [command(finding.run)] : []));
  }
}

/** auto (what the system says), light, dark. Kept in this browser, where it lets us. */
const theme = document.getElementById('theme');
const THEMES = ['auto', 'light', 'dark'];
function paint(name) {
  set(document.documentElement, 'data-theme', name === 'auto' ? null : name);
  setText(theme, `Theme: ${name}`);
}
function kept(name) {
  try {
    if (name) {
      localStorage.setItem('theme', name);
    }
    return localStorage.getItem('theme');
  } catch {
    return name; // The browser keeps nothing: the theme is for this page alone.
  }
}
let painted = THEMES.includes(kept()) ? kept() : 'auto';
theme.addEventListener('click', () => {
  painted = THEMES[(THEMES.indexOf(painted) + 1) % THEMES.length];
  kept(painted);
  paint(painted);
});

paint(painted);
fillMenu();
keepFocus(main);
follow(head);
follow(alarms);
follow(reveal);
setInterval(() => head(state), 1000);
followAddress({ show, isDirty, mayLeave });
run();
