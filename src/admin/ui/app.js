// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The frame of the console: navigation, sign-in, and the banners that qualify everything below them.
import { forgetHiddenCauses, sentence } from './advice.js';
import { access, databases, events } from './catalog.js';
import { currentLogin, dropUnused, signIn, signOut, start, use } from './data.js';
import { h, patch } from './dom.js';
import { jobs } from './jobs.js';
import { overview } from './overview.js';
import { ago, aimCommands, badge, command, linkTo, name, place, state } from './parts.js';
import { shards } from './shards.js';
import { useHealth, useStatus } from './status.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {ReturnType<typeof useHealth>} HealthSource */

const PAGES = [
  { id: 'overview', title: 'Overview', render: overview },
  { id: 'shards', title: 'Shard map', render: shards },
  { id: 'jobs', title: 'Jobs', render: jobs },
  { id: 'databases', title: 'Databases', render: databases },
  { id: 'access', title: 'Users and roles', render: access },
  { id: 'events', title: 'Events', render: events },
];
const STALE_MS = 6000;

let hasSignOutFailed = false;
/** The form stays until the server has responded, so that a wrong password keeps the name and the focus. */
let isSigningIn = false;

const leave = async () => {
  const ended = signOut();
  render();
  hasSignOutFailed = !await ended;
  render();
};

/** @type {(health: HealthSource) => HTMLElement} */
const signInForm = (health) => h('form.gate', {
  onsubmit: (event) => {
    event.preventDefault();
    const { user, password } = event.target.elements;
    signIn(user.value, password.value);
    password.value = '';
    password.focus();
    hasSignOutFailed = false;
    isSigningIn = true;
    render();
  },
}, h('h2', {}, 'Sign in'),
h('label', {}, 'User', h('input', { name: 'user', autocomplete: 'username', required: true, autofocus: true })),
h('label', {}, 'Password', h('input', { name: 'password', type: 'password', autocomplete: 'current-password' })),
h('button.button', {}, 'Sign in'),
h('p', { role: 'alert' }, !isSigningIn && (currentLogin().hasWorked ? 'Your sign-in has ended. Sign in again.' :
  currentLogin().user && [badge('bad', 'not signed in'), ` ${health.error}`])));

/** @type {(health: HealthSource) => Child} What replaces the pages while the server refuses the caller. */
const refusal = (health) => {
  const { user } = currentLogin();
  if (health.status === 401 || isSigningIn) return signInForm(health);
  if (health.status !== 403 && health.status !== 400) return undefined;
  return h('div.gate', { role: 'alert' }, h('h2', {}, 'No access'), h('p', {}, name(health.error)),
    user && health.status === 403 &&
      h('p', {}, 'An admin can open the console to this user:', command('user', 'grant', '-cluster-wide', ...(user.startsWith('-') ? ['--'] : []), user, 'ViewAdmin')),
    health.status === 400 &&
      h('p', {}, 'Create one with the cluster token:', command('-auth-type', 'jwt', 'user', 'create', 'admin', '-as-admin')));
};

/** @type {(health: HealthSource, isStale: boolean) => Child} */
const banners = (health, isStale) => {
  /** @type {(tone: string, title: string, ...text: Child[]) => HTMLElement} */
  const banner = (tone, title, ...text) => h(`p.banner.${tone}`, {}, h('strong', {}, title), ' ', text);
  if (isStale) {
    return banner('bad', 'Stale data.', 'This server is not responding', health.at > 0 && `; its last response was ${ago(health.at)}`,
      '. The page retries by itself. The console of another meta server may know more.');
  }
  const codes = health.data ? health.data.reasons.map((reason) => reason.code) : [];
  if (codes.includes('no-leader') || codes.includes('left-behind')) {
    return banner('bad', 'No quorum.', 'This server knows no leader, so what it shows may be out of date. ',
      'Changes, and most influxd-ctl commands, fail until a majority of the servers is up.');
  }
  if (codes.includes('no-cluster')) return banner('warn', 'No cluster yet.', 'This server is not a member of a cluster.');
  const failure = health.data && health.data.reasons.find((reason) => reason.verdict === 'fail');
  if (failure) return banner('bad', 'This server is failing.', name(sentence(failure.text)), '. What it shows may be out of date.');
  const nodes = use('data-nodes').data;
  return nodes && nodes.complete && nodes.nodes.length === 0 && banner('busy', 'The cluster is empty.', 'It has no data nodes yet.');
};

/** @type {() => HTMLElement} */
const frame = () => {
  const health = useHealth();
  const { user } = currentLogin();
  if (health.at > 0 || health.error !== '') isSigningIn = false;
  aimCommands('', '');
  const refused = refusal(health);
  const isOpen = !refused && (health.at > 0 || health.error !== '');
  const isStale = isOpen && (health.error !== '' || Date.now() - health.at > STALE_MS);
  const status = isOpen ? use('status').data : undefined;
  aimCommands(status ? status.httpAddr : '', user);
  const page = PAGES.find(({ id }) => id === place().page) || PAGES[0];
  const cluster = isOpen ? useStatus() : undefined;
  const verdict = cluster && (isStale || cluster.error ? 'unknown' : cluster.data && cluster.data.verdict);
  document.title = [verdict, page.title, 'Almanac'].filter(Boolean).join(' · ');
  return h('div', {},
    h('header', {},
      h('div.title', {}, h('h1', {}, 'Almanac'),
        h('a.verdict', { 'href': linkTo('overview'), 'aria-label': `Status: ${verdict}`, 'hidden': !verdict }, verdict && state(verdict)),
        h('span.muted.server', {}, status && [name(status.httpAddr), isStale ? '' : ' · live']),
        user && health.status !== 401 && !isSigningIn &&
          h('span', {}, name(user), ' ', h('button', { onclick: leave }, 'Sign out'))),
      h('nav.tabs', { 'aria-label': 'Sections', 'hidden': !isOpen },
        PAGES.map(({ id, title }) => h('a', { 'href': linkTo(id), 'aria-current': id === page.id && 'page' }, title)))),
    h('div.banners', { role: 'status' }, isOpen && banners(health, isStale),
      hasSignOutFailed && h('p.banner.bad', {}, 'The server did not confirm the sign-out. Close all copies of this tab.')),
    h('main', {}, refused || (isOpen ? page.render() : h('p.none', {}, 'Loading…'))));
};

const render = () => {
  const root = document.getElementById('app');
  const hadForm = document.forms.length > 0;
  if (root) patch(root, frame());
  // A browser obeys `autofocus` only once, and the form comes back when a login ends.
  const first = document.querySelector('form.gate input');
  if (!hadForm && first instanceof HTMLElement) first.focus();
  dropUnused();
  forgetHiddenCauses();
};

let isScheduled = false;
/** Responses arrive in bursts; one rendering covers them all. */
const renderSoon = () => {
  if (isScheduled) return;
  isScheduled = true;
  setTimeout(() => {
    isScheduled = false;
    render();
  }, 15);
};

addEventListener('hashchange', render);
addEventListener('resize', renderSoon);
setInterval(renderSoon, 1000);
start(renderSoon);
render();
