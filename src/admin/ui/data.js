// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Polls the views that the last rendering used. A failed poll keeps the last data and marks it stale.

/** @typedef {Record<string, string | number | undefined>} Query */
/**
 * @template T
 * @typedef {object} Source
 * @property {T | undefined} data The last good response.
 * @property {number} at When it arrived, in Unix milliseconds.
 * @property {string} error Why the last poll failed; empty if it did not.
 * @property {number} status Of the last poll; 0 if the server did not respond.
 */
/**
 * @typedef {object} Polling
 * @property {number} [every] Milliseconds between polls.
 * @property {number} [timeout] Milliseconds.
 * @property {boolean} [whenHidden] Polls continue while the tab is hidden.
 * @property {(data: any) => Query} [resume] More parameters, from the data so far.
 * @property {(data: any, page: any) => any} [merge] Combines the data so far with a response.
 */
/** @typedef {Source<any> & {view: string, query: Query, polling: Polling, due: number, used: boolean}} Entry */
/** @typedef {{user: string, authorization: string, isRestored: boolean, since: number, id?: string, wasAccepted?: boolean}} Login */

const LOGIN_KEY = 'almanac-login';
const LOGIN_MS = 12 * 3600 * 1000;
const POLL_MS = 2000;
const TIMEOUT_MS = 6000;

/** @type {Login} */
const NO_LOGIN = { user: '', authorization: '', isRestored: false, since: Infinity };

/** Carries the name of a user who signs out to the other tabs, because one of them may still send the password. */
const signOuts = new BroadcastChannel(LOGIN_KEY);

/** @type {Map<string, Entry>} */
let entries = new Map();
let changed = () => {};

/**
 * The tab's storage holds the user's name, the server's token and the time of the sign-in, never the password.
 * A browser may forbid storage.
 * @type {(saved?: {user: string, token: string, since: number}) => void}
 */
const saveLogin = (saved) => {
  try {
    if (saved) sessionStorage.setItem(LOGIN_KEY, JSON.stringify(saved));
    else sessionStorage.removeItem(LOGIN_KEY);
  } catch (error) {
    // A reload then signs the user out.
  }
};

/** @type {() => Login} */
const savedLogin = () => {
  try {
    const { user, token, since } = JSON.parse(sessionStorage.getItem(LOGIN_KEY) || '');
    return { user: String(user), authorization: `Console ${token}`, isRestored: true, since: Number(since) };
  } catch (error) {
    return NO_LOGIN;
  }
};

let login = savedLogin();
/** If the server refuses a login that `hasWorked`, it has ended; otherwise its password is wrong. */
export const currentLogin = () => ({ user: login.user, hasWorked: login.isRestored || login.wasAccepted === true });

/** @type {(sender: Login) => Record<string, string>} */
const headersOf = ({ authorization, id = '' }) =>
  (authorization ? { 'Authorization': authorization, 'Almanac-Console-Login': id } : {});

/** @type {(response: Response) => void} */
const renewLogin = (response) => {
  const token = response.headers.get('Almanac-Console-Token');
  if (response.status === 401) saveLogin();
  if (login.user && (response.ok || response.status === 403)) login.wasAccepted = true;
  if (!token || !login.user) return;
  saveLogin({ user: login.user, token, since: login.since });
  // A page that has the password keeps sending it: unlike a token, it outlasts a restart of the server.
  if (login.isRestored) login.authorization = `Console ${token}`;
};

/** @type {(query: Query) => string} */
export const encode = (query) => Object.entries(query)
  .filter(([, value]) => value !== undefined && value !== '')
  .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&');

/** @type {(entry: Entry) => Promise<void>} */
const poll = async (entry) => {
  const { every = POLL_MS, timeout = TIMEOUT_MS, resume, merge } = entry.polling;
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), timeout);
  const sender = login;
  let pause = every;
  entry.due = Infinity;
  try {
    const query = encode({ view: entry.view, ...entry.query, ...(resume ? resume(entry.data) : {}) });
    const response = await fetch(`api?${query}`, {
      headers: headersOf(sender),
      signal: abort.signal,
    });
    if (sender === login) renewLogin(response);
    const body = await (response.ok ? response.json() : response.json().catch(() => ({})));
    entry.status = response.status;
    // A failing health verdict arrives with status 503, and is data all the same.
    entry.error = response.ok || body.verdict ? '' : String(body.error || `status ${response.status}`);
    if (!entry.error) {
      entry.data = merge ? merge(entry.data, body) : body;
      entry.at = Date.now();
      if (body.more) pause = 0;
    } else if (response.status >= 400 && response.status < 500) {
      entry.data = undefined;
    }
  } catch (error) {
    entry.status = 0;
    entry.error = 'the server does not respond';
  }
  clearTimeout(timer);
  // Repeating a wrong password would only load the server.
  entry.due = entry.status === 401 ? Infinity : Date.now() + pause;
  changed();
};

/** @type {(view: string, query?: Query, polling?: Polling) => Source<any>} */
export const use = (view, query = {}, polling = {}) => {
  const key = `${view}?${encode(query)}`;
  const entry = entries.get(key) ||
    { view, query, polling, data: undefined, at: 0, error: '', status: 0, due: 0, used: true };
  entries.set(key, entry);
  entry.used = true;
  if (entry.due === 0) poll(entry);
  return entry;
};

/** Renders the page again, after a change that no response or address announces. */
export const renderAgain = () => changed();

/** Forgets the views that nothing has used since the last call. */
export const dropUnused = () => {
  entries = new Map(Array.from(entries).filter(([, entry]) => entry.used));
  entries.forEach((entry) => { entry.used = false; });
};

/** @type {(next: Login) => void} */
const replaceLogin = (next) => {
  login = next;
  saveLogin();
  entries = new Map();
};

/** @type {(user: string, password: string) => void} */
export const signIn = (user, password) => {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  const [high, low] = crypto.getRandomValues(new Uint32Array(2));
  const id = String(high * 2 ** 21 + (low >>> 11));
  const authorization = `Basic ${btoa(String.fromCharCode(...bytes))}`;
  replaceLogin({ user, authorization, isRestored: false, since: Date.now(), id });
};

/** @type {(next: Login) => Promise<boolean>} Resolves to whether the server has ended the login's tokens. */
const endLogin = (next) => {
  const abort = new AbortController();
  setTimeout(() => abort.abort(), TIMEOUT_MS);
  const ended = fetch('sign-out', { method: 'POST', headers: headersOf(login), keepalive: true, signal: abort.signal });
  replaceLogin(next);
  // After a 401, the tokens stand for credentials that no longer work.
  return ended.then((response) => response.ok || response.status === 401, () => false);
};

/** @type {() => Promise<boolean>} As endLogin(), in every tab of this user. */
export const signOut = () => {
  signOuts.postMessage(login.user);
  return endLogin(NO_LOGIN);
};

const expireLogin = () => {
  endLogin({ ...NO_LOGIN, isRestored: true });
  changed();
};

/** @type {(onChange: () => void) => void} */
export const start = (onChange) => {
  changed = onChange;
  signOuts.onmessage = ({ data }) => data === login.user && expireLogin();
  setInterval(() => {
    if (Date.now() - login.since > LOGIN_MS) expireLogin();
    entries.forEach((entry) => {
      if (entry.due <= Date.now() && (!document.hidden || entry.polling.whenHidden)) poll(entry);
    });
  }, 100);
};
