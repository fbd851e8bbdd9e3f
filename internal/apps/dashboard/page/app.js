// The frame of the dashboard: it asks for an overview each second, and shows the view that the address names.
/** @import { Overview } from './types.js' */
import { forget } from './data.js';
import { unseenNotices } from './dialog.js';
import { byId, h, patch } from './dom.js';
import { follow } from './headline.js';
import { go } from './links.js';
import { card, empty, isOperator, notice, tab } from './parts.js';
import { holdHeight, keepingPlace } from './place.js';
import { ROOT } from './root.js';
import { viewOf } from './routes.js';
import { remember } from './trends.js';
import { text, visible } from './words.js';

const INTERVAL_MS = 1000;
const LEAST_PAUSE_MS = 200;
const TIMEOUT_MS = 10000;
const RESTART_NOTICE_MS = 10000;
const search = /** @type {HTMLInputElement} */ (byId('search'));

/** @type {Overview | undefined} */
let overview;
let restartedAt = 0;
/** The agent's advice to a browser whose session has ended. */
let signedOut = '';
/** The view that is shown, apart from the filters and the page of its list. */
let shownView = '';
/** What the latest single click has hit. @type {Element | null | false} */
let clicked = null;

/** @type {(id: string, tone: string, words: string) => void} */
function pill(id, tone, words) {
  const node = byId(id);
  node.hidden = words === '';
  node.dataset.tone = tone;
  text(node, words);
}

/**
 * Floating notices need room at the end of the page, so that the last row can be scrolled clear of them. That room never shrinks,
 * because a shorter page would scroll by itself.
 * @type {(floating: boolean) => void}
 */
function floatNotices(floating) {
  const { style } = document.body;
  const notices = byId('notices');
  notices.classList.toggle('floating', floating);
  style.paddingBottom = floating ? `${Math.max(parseFloat(style.paddingBottom) || 0, notices.offsetHeight)}px` : '';
}

function build() {
  patch(byId('background'), h('div', {}, ...unseenNotices()));
  if (!overview) return;
  const { status, problem } = overview;
  const path = location.pathname.slice(ROOT.length);
  const view = viewOf(overview, new URL(location.href), history.state?.typed);
  document.title = `${view.title} · Fairlead`;
  pill('state', 'wait', status.state === 'active' ? '' : status.state);
  pill('broker', 'bad', status.broker.connected ? '' : 'NATS is unreachable');
  text(byId('agent'), `${status.agent} · ${status.version}`);
  patch(byId('menu'), h('nav', {}, tab(`${ROOT}/`, 'Overview', path === '/'), tab(`${ROOT}/agent`, 'Agent', path === '/agent')));
  patch(byId('notices'), h('div', {},
    problem && notice(problem, 'bad'),
    ...(status.warnings ?? []).map((warning) => notice(warning)),
    Date.now() - restartedAt < RESTART_NOTICE_MS && notice('The agent has restarted.'),
    signedOut && notice(signedOut),
    ...(view.floating ?? [])));
  floatNotices(Boolean(view.floating));
  patch(byId('view'), h('main', {}, h('div', { 'data-row': path }, ...view.body)));
}

const draw = () => keepingPlace(build);

/** @type {(headers: Headers) => void} */
function showVisitor(headers) {
  const name = decodeURIComponent(headers.get('Fairlead-User') ?? '');
  const wasOperator = isOperator();
  const operator = document.body.classList.toggle('may-act', headers.has('Fairlead-May-Act'));
  if (wasOperator && !operator) {
    forget();
    dispatchEvent(new Event('signout')); // whoever keeps what only an operator may see drops it
  }
  search.placeholder = operator ? 'Find a job by id or content, or a tenant' : 'Find a job by id, or a tenant';
  search.ariaLabel = search.placeholder;
  signedOut = headers.get('Fairlead-Signed-Out') ?? '';
  document.body.classList.toggle('viewer', name !== '' && !operator);
  text(byId('user'), name && `${operator ? 'Operator' : 'Viewer'}: ${visible(name)}`);
}

/**
 * Replaces all data with the agent's advice on how to sign in. A session ends after some hours, and when the agent restarts.
 * @type {(advice: string) => void}
 */
function askToSignIn(advice) {
  overview = undefined;
  forget();
  showVisitor(new Headers());
  document.title = 'Sign in · Fairlead';
  document.body.classList.remove('cold');
  pill('link', 'wait', 'not signed in');
  for (const id of ['state', 'broker']) pill(id, '', '');
  text(byId('agent'), '');
  patch(byId('menu'), h('nav', {}));
  patch(byId('notices'), h('div', {}));
  holdHeight(false);
  patch(byId('view'), h('main', {}, h('div', { 'data-row': 'sign-in' }, card('Sign in', '', empty(advice)))));
}

async function look() {
  const due = performance.now() + INTERVAL_MS;
  try {
    const answer = await fetch(`${ROOT}/overview`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (answer.headers.has('Fairlead-Sign-In')) {
      askToSignIn(await answer.text());
      return;
    }
    if (!answer.ok) throw new Error(await answer.text());
    /** @type {Overview} */
    const next = await answer.json();
    if (overview && overview.status.started_at !== next.status.started_at) restartedAt = Date.now();
    overview = { ...next, headline: follow(overview?.headline, next) };
    showVisitor(answer.headers);
  } catch {
    document.body.classList.add('cold');
    pill('link', 'wait', 'reconnecting…');
    return;
  } finally {
    setTimeout(look, Math.max(due - performance.now(), LEAST_PAUSE_MS));
  }
  document.body.classList.remove('cold');
  pill('link', 'good', 'live');
  remember(overview);
  draw();
}

function arrive() {
  search.value = history.state?.typed ?? new URLSearchParams(location.search).get('q') ?? '';
  const view = `${location.pathname} ${new URLSearchParams(location.search).get('key')}`;
  const onlyListChanges = view === shownView && location.pathname !== `${ROOT}/search`;
  shownView = view;
  holdHeight(onlyListChanges);
  forget(onlyListChanges);
  draw();
  if (overview && document.activeElement === document.body) byId('view').focus({ preventScroll: true });
}

addEventListener('popstate', arrive);
addEventListener('redraw', draw);
addEventListener('resize', draw);
// The first click of a double click can put another button or link under the pointer. A held Enter key can do the same to the focus.
addEventListener('click', (event) => {
  const control = event.target instanceof Element && event.target.closest('a, button, input');
  if (event.detail <= 1) clicked = control;
  if (event.detail <= 1 || !control || (control === clicked && control.matches('a, input, .sort'))) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });
addEventListener('keydown', (event) => {
  if (event.repeat && event.key === 'Enter') event.preventDefault();
});
addEventListener('click', (event) => {
  const href = event.target instanceof Element && event.target.closest('a[href^="/"]')?.getAttribute('href');
  if (!href || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  go(href);
});
addEventListener('keydown', (event) => {
  if (event.key !== '/' || (event.target instanceof HTMLInputElement && event.target.type !== 'checkbox')) return;
  event.preventDefault();
  search.focus();
  search.select();
});
search.form?.addEventListener('submit', (event) => {
  event.preventDefault();
  go(`${ROOT}/search`, { typed: search.value, id: Date.now() }); // not in the address, which a proxy would log after a reload
});
// Through a port-forward, the page can be opened without its prefix.
if (!location.pathname.startsWith(`${ROOT}/`)) history.replaceState(null, '', ROOT + location.pathname + location.search);
arrive();
look();
