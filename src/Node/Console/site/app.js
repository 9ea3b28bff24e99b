// The page: which view is shown, what is said above it, and the theme.

import { followAddress, query } from './address.js';
import { barredPage, signInPage } from './barred.js';
import { confirm } from './dialog.js';
import { command, h, keyed, set, setText, svg } from './dom.js';
import { draftsIn } from './drafts.js';
import { keepFocus } from './focus.js';
import { age, timeOfDay } from './format.js';
import { byCause, findings } from './health.js';
import { may } from './rights.js';
import { attach, identify, session } from './signin.js';
import { shown } from './token.js';
import { views } from './views.js';
import { follow, run, state } from './watch.js';

const OLD_MS = 4000;

const main = document.getElementById('main');
let [leave, isFirst] = [null, true];

/** The rights that the view was built for; null until the node was asked for them. */
let builtFor = null;

const isSignedOut = () => session.caller === null && session.rejection !== null;
const rights = () => JSON.stringify([isSignedOut(), session.caller?.rights, session.caller?.without]);
const needOf = name => views[name].needs ?? views[views[name].under].needs;

/** The features whose pages the menu has listed. */
const revealed = new Set();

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
              { href: `#/${name}`, 'data-view': name, hidden: true },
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

/**
 * Lists the pages that the caller may use. A feature's page comes once it is in use or open, and then stays, so that
 * the menu holds still during a failure. A caller who may not monitor can't tell what is in use.
 */
function reveal(now) {
  for (const link of menu.querySelectorAll('a')) {
    const name = link.dataset.view;
    if (link.hasAttribute('aria-current') || !views[name].isUsed || views[name].isUsed(now)) {
      revealed.add(name);
    }
    const isAllowed = builtFor !== null && !isSignedOut() && may(needOf(name));
    set(link, 'hidden', !isAllowed || (may('monitor') && !revealed.has(name)));
  }
  [...menu.children].forEach(group => set(group, 'hidden', !group.querySelector('a:not([hidden])')));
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
  if (builtFor === null) {
    return;
  }
  builtFor = rights();
  const [path] = location.hash.replace(/^#\/?/, '').split('?');
  const [name, ...parts] = path.split('/').map(decoded);
  const known = Object.hasOwn(views, name) ? name : (Object.keys(views).find(each => may(needOf(each))) ?? 'overview');
  const { page: wanted, under = known } = views[known];
  const page = isSignedOut() ? signInPage : may(needOf(known)) ? wanted : barredPage(wanted.title, needOf(known));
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

const isDirty = () => leave?.isDirty?.() || draftsIn(main).length > 0;

function mayLeave() {
  const losses = [leave.isDirty?.() && leave, ...draftsIn(main)]
    .filter(Boolean)
    .map(({ loses = 'What you changed here is not saved, and is lost when you leave.' }) => loses);
  return confirm('Leave without saving?', [...new Set(losses)], 'Leave', { danger: true });
}

document.getElementById('skip').addEventListener('click', event => {
  event.preventDefault();
  (main.querySelector('h1') ?? main).focus();
});

/** What this page's node is, and how old what is shown is. */
function head(now) {
  const { survey, self, at, failure, refusal } = now;
  setText(document.getElementById('cluster-name'), self?.view?.name ?? 'RaftCluster');
  const where = document.getElementById('where');
  const isOld = failure !== null && at !== null && Date.now() - at.getTime() > OLD_MS;
  document.body.classList.toggle('old', isOld || (failure !== null && at === null && !refusal));
  set(where, 'data-state', failure !== null || (survey !== null && !now.leader) ? 'bad' : 'good');
  const since = at && `; as of ${timeOfDay(at)}, ${age(Date.now() - at.getTime())} ago`;
  if (refusal?.status === 401) {
    setText(where, shown() ? `the token is rejected${since ?? ''}` : 'not signed in');
  } else if (refusal) {
    setText(where, `the node responds with an error${since ?? ''}`);
  } else if (survey === null) {
    setText(where, failure ? `no response: ${failure}` : at ? 'the node responds' : 'asking the node');
  } else if (isOld) {
    setText(where, `${survey.node} does not respond${since}`);
  } else {
    const role = self?.view?.role ?? 'not a member';
    setText(where, `${survey.node}, ${role}${now.leader || !self?.view ? '' : ', no leader'}`);
  }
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
attach({
  isDirty,
  changed() {
    if (builtFor !== rights() && !isDirty()) {
      show();
    }
  },
  clear() {
    leave?.();
    leave = null;
    main.replaceChildren();
  },
});
followAddress({ show, isDirty, mayLeave });
// The watch reports a failure. The view then offers everything, until the rights are known.
await identify().catch(() => null);
builtFor = rights();
show();
run();
