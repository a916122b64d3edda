// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the pages share: the address bar's state, formats, tables, badges and commands.
import { encode } from './data.js';
import { h } from './dom.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./data.js').Query} Query */
/** @typedef {'ok' | 'warn' | 'bad' | 'busy' | 'idle'} Tone */

/** The fragment holds all of the page's state, as in "#jobs?id=7". */
export const place = () => {
  const [page, query = ''] = location.hash.slice(1).split('?');
  return { page: page || 'overview', query: Object.fromEntries(new URLSearchParams(query)) };
};
/** @type {(page: string, query?: Query) => string} */
export const linkTo = (page, query = {}) => `#${page}?${encode(query)}`.replace(/\?$/, '');
/** @type {(changes: Query) => string} */
export const linkWith = (changes) => linkTo(place().page, { ...place().query, ...changes });

/** @type {(number: number) => string} */
export const count = (number) => number.toLocaleString('en-US');
/** @type {(number: number, noun: string) => string} */
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
/** @type {(number: number) => string} */
export const bytes = (number) => {
  const power = Math.min(Math.floor(Math.log2(Math.max(number, 1)) / 10), 5);
  // Rounded down, as in influxd-ctl.
  const tenths = Math.floor(10 * number / 1024 ** power);
  return `${power ? (tenths / 10).toFixed(1) : Math.floor(number)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`;
};
/** @type {(seconds: number) => string} */
export const span = (seconds) => {
  if (seconds < 120) return `${Math.max(Math.round(seconds), 0)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : plural(Math.round(seconds / 86400), 'day');
};
/** @type {(time: string) => string} An RFC 3339 time in UTC, to the second. */
export const utc = (time) => time.slice(0, 19).replace('T', ' ');
/** @type {(milliseconds: number) => string} */
export const ago = (milliseconds) => `${span((Date.now() - milliseconds) / 1000)} ago`;

/** @type {(text: string) => HTMLElement} User input, which may hold control or direction characters. */
export const name = (text) => h(/\S{30}/.test(text) ? 'bdi.long' : 'bdi', {}, text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu,
  (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`));

const MARKS = { ok: '✓', warn: '▲', bad: '✕', busy: '→', idle: '–' };
/** @type {(tone: Tone, text: string, mark?: string) => HTMLElement} Has a mark and a word, never a colour alone. */
export const badge = (tone, text, mark = MARKS[tone]) =>
  h(`span.badge.${tone}`, {}, h('span', { 'aria-hidden': 'true' }, mark), ' ', text);

/** @type {Record<string, Tone>} */
const TONES = {
  'ok': 'ok', 'up': 'ok', 'healthy': 'ok', 'done': 'ok',
  'warning': 'warn', 'degraded': 'warn', 'incomplete': 'warn', 'full': 'warn',
  'refilling': 'warn', 'starting': 'warn', 'catching-up': 'warn', 'maintenance': 'warn', 'writes-failing': 'bad', 'detached': 'bad',
  'under-replicated': 'warn', 'paused': 'warn', 'cancelling': 'warn', 'damaged': 'bad', 'wrong-clock': 'bad',
  'critical': 'bad', 'fail': 'bad', 'down': 'bad', 'hung': 'bad', 'refused': 'bad', 'missing': 'bad', 'expired': 'bad',
  'unavailable': 'bad', 'ownerless': 'bad', 'failed': 'bad', 'lost': 'bad',
  'conflicting': 'warn', 'incomparable': 'warn', 'doubted': 'warn',
  'busy': 'busy', 'draining': 'busy', 'running': 'busy',
};
/** @type {(word: string) => Tone} */
export const toneOf = (word) => TONES[word] || 'idle';
/** @type {(word: string) => HTMLElement} */
export const state = (word) => badge(toneOf(word), word);

/** @type {(word: string | number) => string} */
const shellWord = (word) =>
  (/^[\w.:@/=-]+$/.test(String(word)) ? String(word) : `'${String(word).replace(/'/g, "'\\''")}'`);

/** @type {(event: {currentTarget: HTMLElement}) => void} */
const copy = ({ currentTarget: button }) => {
  const selection = getSelection();
  if (!selection || !button.previousElementSibling) return;
  // The clipboard API needs HTTPS or localhost; a selection works everywhere.
  selection.selectAllChildren(button.previousElementSibling);
  button.textContent = document.execCommand('copy') ? 'Copied' : 'Selected';
};

let [bindFlag, accessFlags] = ['', ''];

/** @type {(address: string, user: string) => void} Makes every command address this server, as this user. */
export const aimCommands = (address, user) => {
  bindFlag = address && ` -bind ${shellWord(address)}`;
  // Without -auth-type, the secret of the operator's profile would sign a token for this user, which servers refuse.
  const credentials = user && ` -auth-type basic -user ${shellWord(user)}`;
  accessFlags = (location.protocol === 'https:' ? ' -bind-tls' : '') + credentials;
};

/** @type {(text: string) => HTMLElement} On a line of its own. A command that names a server keeps it. */
export const commandLine = (text) => {
  const line = text.replace(/^influxd-ctl( -bind \S+)?(?= )/, (_, bind) => `influxd-ctl${bind || bindFlag}${accessFlags}`);
  // Each word is an element, so that a narrow window does not break a flag at its hyphen.
  const words = line.split(/ (?=\S)/).map((word, i) => [i > 0 && ' ', name(word)]);
  return h('span.command', {}, h('code', {}, words), h('button', { 'onclick': copy, 'aria-label': `Copy ${line}` }, 'Copy'));
};
/** @type {(...words: (string | number)[]) => HTMLElement} */
export const command = (...words) => commandLine(['influxd-ctl', ...words.map(shellWord)].join(' '));

/**
 * A "#" before a heading aligns its column right. The heading `false` omits its column.
 * @type {(columns: (string | false)[], cells: Child[][], none: Child) => HTMLElement}
 */
export const table = (columns, cells, none) => {
  if (cells.length === 0) return h('p.none', {}, none);
  const headings = columns.flatMap((heading) => heading || []);
  const rows = cells.map((row) => row.filter((_, i) => columns[i]));
  /** @type {(tag: string, column: number) => string} */
  const cell = (tag, column) => (headings[column].startsWith('#') ? `${tag}.number` : tag);
  return h('div.scroll', { tabindex: 0 }, h('table.list', {},
    h('thead', {}, h('tr', {}, headings.map((text, i) => h(cell('th', i), { scope: 'col' }, text.replace('#', ''))))),
    h('tbody', {}, rows.map((row) => h('tr', {}, row.map((value, i) =>
      h(cell('td', i), { 'data-label': headings[i].replace('#', '') }, h('div', {}, value))))))));
};

/** @type {(total: number, size: number, key?: string) => Child} */
export const pager = (total, size, key = 'offset') => {
  const offset = offsetOf(key);
  return (total > size || offset > 0) && h('nav.pager', { 'aria-label': 'Pages' },
    h('a', { href: offset > 0 && linkWith({ [key]: Math.max(offset - size, 0) }) }, '← Previous'),
    h('span', {}, `${count(Math.min(offset + 1, total))}–${count(Math.min(offset + size, total))} of ${count(total)}`),
    h('a', { href: offset + size < total && linkWith({ [key]: offset + size }) }, 'Next →'));
};
/** @type {(key?: string) => number} */
export const offsetOf = (key = 'offset') => Math.max(parseInt(place().query[key], 10) || 0, 0);

/** @type {(total: number, none: Child) => Child} Why a page of a searched list has no rows. */
export const whyEmpty = (total, none) => {
  if (total > 0) return 'This page is past the end of the list.';
  return place().query.search ? 'Nothing matches the search.' : none;
};

const ROWS_PER_PAGE = 50;
/**
 * A table of the items that match the search box, in pages.
 * @template T
 * @param {T[]} items
 * @param {{headings: string[], text: (item: T) => string, row: (item: T) => Child[], none: Child, key?: string}} how
 * @returns {Child}
 */
export const searched = (items, { headings, text, row, none, key }) => {
  const words = (place().query.search || '').toLowerCase().split(/\s+/);
  const found = items.filter((item) => {
    const lower = text(item).toLowerCase();
    return words.every((word) => lower.includes(word));
  });
  const rows = found.slice(offsetOf(key), offsetOf(key) + ROWS_PER_PAGE).map(row);
  return [table(headings, rows, whyEmpty(found.length, none)), pager(found.length, ROWS_PER_PAGE, key)];
};

/** @type {(label: string) => HTMLElement} */
export const searchBox = (label) => h('input.search', {
  'id': `search-${place().page}`, 'type': 'search', 'placeholder': label, 'aria-label': label,
  'value': place().query.search || '',
  'oninput': (event) => location.replace(linkWith({ search: event.target.value, offset: '', roles: '' })),
});

/**
 * A titled section with the source's data, or with the reason why it is missing or stale.
 * @template T
 * @param {string} title
 * @param {import('./data.js').Source<T>} source
 * @param {(data: T) => Child} render
 * @returns {HTMLElement}
 */
export const section = (title, { data, error, status, at }, render) => {
  /** @type {Child} */
  let note = !data && h('p.none', {}, 'Loading…');
  if (error && data) note = h('p.note', {}, badge('warn', `stale, from ${ago(at)}`), ' ', error);
  if (error && !data) note = h('p.note', {}, status === 403 ? badge('idle', 'no permission') : badge('warn', 'no data'), ' ', error);
  return h(error && data ? 'section.stale' : 'section', { 'aria-label': title },
    h('h2', {}, title), h('div', {}, note), h('div.content', {}, data && render(data)));
};
