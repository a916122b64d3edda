// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The pages that are lists with a search box: databases, users and roles, and events.
import { use } from './data.js';
import { h } from './dom.js';
import {
  badge, bytes, count, linkTo, name, offsetOf, pager, place, searchBox, searched, section, table, toneOf, utc, whyEmpty,
} from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/**
 * @typedef {{name: string, default: boolean, duration: string, 'shard-duration': string, replication: number,
 *            groups: number, bytes: number, subscriptions: number, states: Record<string, number>}} Policy
 */
/** @typedef {{name: string, bytes: number, 'continuous-queries': number, 'policy-count': number, policies: Policy[]}} Database */
/** @typedef {{name: string, rule: string, homes: string[], split: boolean, 'needs-rebalance': boolean}} Placement */
/** @typedef {{name: string, admin?: boolean, permissions?: Record<string, string[]>, roles?: string[], users?: string[]}} Grantee */
/**
 * @typedef {{id: number, time: string, index: number, action: string, database: string, object: string,
 *            detail: string, principal: string, address: string}} Change
 */

const DATABASES_PER_PAGE = 50;
const NAMES_SHOWN = 10;
const EVENTS_KEPT = 20000;

/** @type {(text: string) => string} Shortens Go's "168h0m0s" to "7d". */
const duration = (text) => {
  const hours = /^(\d+)h0m0s$/.exec(text);
  if (!hours) return text === '0s' ? 'forever' : text;
  return Number(hours[1]) % 24 ? `${hours[1]}h` : `${Number(hours[1]) / 24}d`;
};

/** The states of a shard that is not healthy, the worst first. */
export const SHARD_FAULTS = ['lost', 'ownerless', 'unavailable', 'incomplete', 'under-replicated', 'conflicting', 'incomparable', 'doubted'];

/** @type {(policies: Policy[]) => Child} */
export const faults = (policies) => SHARD_FAULTS.map((word) => {
  const shards = policies.reduce((sum, policy) => sum + (policy.states[word] || 0), 0);
  return shards > 0 && [' ', badge(toneOf(word), `${count(shards)} ${word}`)];
});

/** @type {(items: Child[]) => Child} */
const some = (items) => [items.slice(0, NAMES_SHOWN).map((item) => h('div', {}, item)),
  items.length > NAMES_SHOWN && h('div.muted', {}, `and ${count(items.length - NAMES_SHOWN)} more`)];

/** @type {(placement?: Placement) => Child} The rule, and below it the homes of a database that is kept together. */
const placementCell = (placement) => placement && [
  placement.rule,
  placement.split && [' ', badge('warn', 'split')],
  !placement.split && placement['needs-rebalance'] && [' ', badge('idle', 'not on its homes')],
  h('div.muted', {}, some(placement.homes.map(name))),
];

/** @type {(database: Database, placement?: Placement) => Child[][]} */
const databaseRows = (database, placement) => {
  const heading = [h('strong', {}, name(database.name)), database['policy-count'] > database.policies.length &&
    h('div.muted', {}, `first ${database.policies.length} of ${count(database['policy-count'])} policies`)];
  const queries = count(database['continuous-queries']);
  const placed = placementCell(placement);
  if (database.policies.length === 0) return [[heading, placed, h('span.muted', {}, 'none'), '', '', '', '', '', '', queries]];
  return database.policies.map((policy, i) => [
    i === 0 && heading, i === 0 && placed,
    [h('a', { href: linkTo('shards', { database: database.name, policy: policy.name }) }, name(policy.name)),
      policy.default && h('span.muted', {}, ' default'),
      faults([policy])],
    duration(policy.duration), duration(policy['shard-duration']), policy.replication, count(policy.groups),
    bytes(policy.bytes), count(policy.subscriptions), i === 0 && queries,
  ]);
};

/** @type {() => Child} */
export const databases = () => {
  // The server visits every shard group for this view, so the page asks for it less often.
  /** @type {{databases: Placement[]}} */
  const all = use('placement', {}, { every: 5000 }).data || { databases: [] };
  const placements = new Map(all.databases.map((placement) => [placement.name, placement]));
  return [
    searchBox('Search databases'),
    section('Databases', use('databases', { search: place().query.search, offset: offsetOf() }),
      (/** @type {{total: number, databases: Database[]}} */ page) => [
        table(['Database', 'Placement', 'Retention policy', '#Keeps', '#Shard span', '#Replication', '#Groups', '#Size',
          '#Subscriptions', '#CQs'], page.databases.flatMap((database) => databaseRows(database, placements.get(database.name))),
        whyEmpty(page.total, 'This server knows no databases yet.')),
        pager(page.total, DATABASES_PER_PAGE),
      ]),
  ];
};

/** @type {(grantee: Grantee) => Child} */
const permissions = (grantee) => (grantee.admin ? h('strong', {}, 'admin: every permission') :
  some(Object.entries(grantee.permissions || {}).map(([database, held]) =>
    [h('span.muted', {}, database ? name(database) : 'cluster-wide', ': '), held.join(', ')])));

/** @type {(grantee: Grantee) => string} */
const granteeText = (grantee) => [grantee.name, grantee.admin ? 'admin' : '', grantee.roles, grantee.users,
  Object.entries(grantee.permissions || {})].join(' ');

/** @type {() => Child} */
export const access = () => [
  searchBox('Search users, roles and permissions'),
  section('Users', use('user', {}, { every: 5000 }), (/** @type {{users?: Grantee[]}} */ { users = [] }) => searched(users, {
    headings: ['User', 'Direct permissions', 'Roles'], text: granteeText, none: 'The cluster has no users.',
    row: (user) => [h('strong', {}, name(user.name)), permissions(user), some((user.roles || []).map(name))],
  })),
  section('Roles', use('role', {}, { every: 5000 }), (/** @type {{roles?: Grantee[]}} */ { roles = [] }) => searched(roles, {
    headings: ['Role', 'Permissions', 'Members'], text: granteeText, none: 'The cluster has no roles.', key: 'roles',
    row: (role) => [h('strong', {}, name(role.name)), permissions(role), some((role.users || []).map(name))],
  })),
];

/** @type {import('./data.js').Polling} The newest events load first, then the older ones, and from then on only new ones. */
const FOLLOW = {
  resume: (data) => {
    if (!data) return { before: Number.MAX_SAFE_INTEGER };
    return data.hasOlder ? { before: data.events[data.events.length - 1].id } : { after: data.next };
  },
  merge: (data, page) => {
    const loaded = page.events.reverse();
    if (!data) return { next: page.next, events: loaded, hasOlder: page.more };
    if (data.hasOlder) return { next: data.next, events: data.events.concat(loaded), hasOlder: page.more };
    return { next: page.next, events: loaded.concat(data.events).slice(0, EVENTS_KEPT) };
  },
};

/** @type {() => Child} */
export const events = () => [
  searchBox('Search events'),
  h('p.muted', {}, 'A data node does not pass on its user. To find the user, search that node\'s HTTP log for the event\'s time.'),
  section('Events', use('events', { limit: 1000 }, FOLLOW), (/** @type {{events: Change[]}} */ data) => searched(data.events, {
    headings: ['Time (UTC)', 'Action', 'Object', 'By', '#Index'],
    none: 'No events yet.',
    text: (event) => [utc(event.time), event.action, event.database, event.object, event.detail, event.principal,
      event.address].join(' '),
    row: (event) => [
      h('span.nowrap', {}, utc(event.time)), h('code.nowrap', {}, event.action),
      [name(event.object), event.database && event.database !== event.object && [' in ', name(event.database)],
        h('div.muted', {}, name(event.detail))],
      [name(event.principal), h('div.muted', {}, name(event.address))], event.index,
    ],
  })),
];
