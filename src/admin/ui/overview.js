// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The overview: the cluster's status, active jobs, data nodes, meta servers and the largest databases.
import { causeItem } from './advice.js';
import { faults } from './catalog.js';
import { use } from './data.js';
import { h } from './dom.js';
import { jobsTable, repairs } from './jobs.js';
import { ago, bytes, count, linkTo, name, section, span, state, table } from './parts.js';
import { statusReport, useDataNodes, useHealth, useStatus } from './status.js';
import { rate, workload } from './workload.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./status.js').DataNode} DataNode */
/** @typedef {{httpAddr: string, role: string, state: string, lag: number | null}} MetaNode */
/** @typedef {{name: string, series?: number, 'points-per-second'?: number}} Usage */

const DATABASES_SHOWN = 10;
const unknown = () => h('span.muted', {}, 'unknown');

/** @type {(value: number, largest: number, text: string) => HTMLElement} Compares rows. It has no track, because it has no limit. */
const bar = (value, largest, text) => h('div.amount', {}, h('span', {}, text),
  h('progress.bar', { 'max': largest || 1, value, 'aria-hidden': 'true' }));

/** @type {(used: number, capacity: number) => HTMLElement} */
const gauge = (used, capacity) => h('div.amount', {}, h('span', {}, bytes(used)),
  h('progress.gauge', { 'max': capacity, 'value': used, 'aria-hidden': 'true' }),
  h('span.muted', {}, `${Math.floor(100 * used / capacity)}% of ${bytes(capacity)}`));

/** @type {(time: string | undefined) => Child} */
const expiry = (time) => {
  if (!time) return h('span.muted', {}, '–');
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  return [h('span.nowrap', {}, time.slice(0, 10)), ' ', seconds > 0 ? h('span.muted.nowrap', {}, `in ${span(seconds)}`) : state('expired')];
};

/** @type {(nodes: MetaNode[], servers: import('./status.js').Server[], self: string) => Child} */
const metaTable = (nodes, servers, self) => {
  const hasCertificates = servers.some((server) => server.certificate_expires);
  return table(['Server', 'Role', 'State', 'Version', hasCertificates && 'Certificate expires', '#Lag (entries)'], nodes.map((node) => {
    const server = servers.find((each) => each.http_address === node.httpAddr);
    return [
      [name(node.httpAddr), node.httpAddr === self && h('span.muted', {}, ' (this server)')],
      [node.role === 'leader' ? h('strong', {}, 'leader') : node.role, server && server['tie-breaker'] && ', tie-breaker'],
      state(node.state),
      server && server.version ? name(server.version) : unknown(),
      expiry(server && server.certificate_expires),
      node.lag === null ? unknown() : count(node.lag),
    ];
  }), 'This server belongs to no cluster.');
};

/** @type {(nodes: DataNode[]) => Child} */
const dataTable = (nodes) => {
  const mostShards = Math.max(...nodes.map((node) => node.shards));
  const mostBytes = Math.max(...nodes.map((node) => node.bytes));
  // Beside a gauge, a bar on another scale would mislead.
  const hasGauges = nodes.some((node) => node.capacity);
  // A data node that was built without a version announces "unknown".
  const hasVersions = nodes.some((node) => node.version && node.version !== 'unknown');
  /** @type {(node: DataNode) => number} */
  const rank = (node) => (['down', 'hung', 'refused', 'full'].includes(node.state) ? 0 : 1);
  const rows = [...nodes].sort((a, b) => rank(a) - rank(b)).map((node) => [
    [name(node.tcpAddr), h('div.muted', {}, `id ${node.id}, HTTP `, name(node.httpAddr), node.gateway && ', behind a gateway')],
    [state(node.state), node.state === 'down' && node['last-contact'] &&
      h('span.muted', {}, ` last contact ${ago(Date.parse(node['last-contact']))}`),
    node.problem && h('div.muted.problem', {}, name(node.problem))],
    node.zone ? name(node.zone) : h('span.muted', {}, '–'),
    node.version ? name(node.version) : unknown(),
    bar(node.shards, mostShards, count(node.shards)),
    node.capacity ? gauge(node.bytes, node.capacity) : bar(hasGauges ? 0 : node.bytes, mostBytes, bytes(node.bytes)),
  ]);
  return table(['Node', 'State', nodes.some((node) => node.zone) && 'Zone', hasVersions && 'Version', 'Shards', 'Size'], rows,
    ['This server knows no data nodes. Add one with ', h('code', {}, 'influxd-ctl add-data'), ' and its TCP address.']);
};

/** @type {(status: import('./status.js').Status) => Child} */
const diskTable = ({ disks = [] }) => table(['Member', 'Directories', 'Used', '#Free'], disks.map(({ address, directories, size, free = 0 }) => [
  name(address), directories.join(', '), size ? gauge(size - free, size) : unknown(), size ? bytes(free) : unknown(),
]), 'The cluster has no members.');

/** @type {(page: {total: number, databases: import('./catalog.js').Database[]}, usage: Usage[]) => Child} */
const databaseTable = ({ total, databases }, usage) => {
  const largest = databases.filter((database) => database.name !== '_internal');
  const hasActivity = usage.some((each) => each.series !== undefined);
  /** @type {(database: string, key: 'series' | 'points-per-second', format: (value: number) => string) => Child} */
  const figure = (database, key, format) => {
    const found = usage.find((each) => each.name === database);
    const value = found && found[key];
    return value === undefined ? '–' : format(value);
  };
  const headings = ['Database', 'Size of all replicas', hasActivity && '#Points/s', hasActivity && '#Series (most on a node)'];
  return [
    table(headings, largest.slice(0, DATABASES_SHOWN).map((database) => [
      [h('a', { href: linkTo('databases', { search: database.name }) }, name(database.name)), faults(database.policies)],
      bar(database.bytes, largest[0].bytes, bytes(database.bytes)),
      figure(database.name, 'points-per-second', rate),
      figure(database.name, 'series', count),
    ]), 'This server knows no databases yet.'),
    largest.length > DATABASES_SHOWN &&
      h('p', {}, `The largest ${DATABASES_SHOWN} of `, h('a', { href: linkTo('databases') }, `${count(total)} databases`), '.'),
  ];
};

/** @type {() => Child} */
export const overview = () => {
  const [self, status, jobs] = [use('status').data, useStatus(), use('jobs')];
  /** @type {import('./jobs.js').Job[]} */
  const active = (jobs.data || { jobs: [] }).jobs.filter((/** @type {any} */ job) => !job.finished);
  const health = useHealth();
  // Only a leader has the rates and series.
  const isLed = status.data && status.data.servers.some((server) => server.role === 'leader');
  const usage = isLed && use('usage', { limit: 2 * DATABASES_SHOWN }, { every: 5000 }).data;
  // Without a status, for example before it has joined a cluster, this server's own reasons say what to do.
  const own = status.error && !health.error && health.data ? health.data.reasons : [];
  return [
    h('div', {}, own.length > 0 && section('This server', health, () => h('ul.reasons', {}, own.map(causeItem)))),
    section('Status', status, (data) => statusReport(data, status.error !== '')),
    h('div', {}, active.length > 0 && section('Active jobs', jobs, () => jobsTable(active))),
    repairs(jobs),
    section('Data nodes', useDataNodes(), dataTable),
    h('div', {}, status.data && workload(status.data)),
    section('Meta servers', use('meta-nodes'),
      ({ nodes }) => metaTable(nodes, status.data ? status.data.servers : [], self ? self.httpAddr : '')),
    section('Disks', status, diskTable),
    section('Databases', use('databases', { order: 'size' }, { every: 5000 }),
      (page) => databaseTable(page, usage ? usage.databases : [])),
  ];
};
