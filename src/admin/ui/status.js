// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The cluster's status as the server states it: the key figures, the verdict, and its reasons.
import { causeItem, noteList } from './advice.js';
import { use } from './data.js';
import { h } from './dom.js';
import { badge, bytes, count, plural, span, state, toneOf } from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./advice.js').Cause} Cause */
/** @typedef {{address: string, directories: string[], size?: number, free?: number}} Disk */
/** @typedef {{http_address: string, role: string, state: string, version?: string, certificate_expires?: string, 'tie-breaker'?: boolean}} Server */
/**
 * @typedef {{id: number, state: string, problem?: string, version?: string, shards: number, bytes: number,
 *            'unfit-for-shards'?: string,
 *            unfit_for_clients?: string, gateway?: boolean, capacity?: number, workload?: import('./workload.js').Figures}} NodeStatus
 */
/**
 * @typedef {{shards: number, bytes: number, seconds?: number, shards_at_rest: number, verified_at_rest_percent: number,
 *            busy_shards: number}} Backlog
 */
/**
 * @typedef {{total: number, healthy: number, under_replicated: number, unavailable: number, ownerless: number,
 *            replicated: number, verified: number, incomplete: number, conflicting: number, verified_percent: number,
 *            'healthy-but-lost'?: number}} Shards
 */
/**
 * @typedef {{verdict: string, reasons: Cause[], causes: Cause[], reported_by: string, servers: Server[], data_nodes: NodeStatus[],
 *            shards: Shards, verification: string, survives: {servers: number, data_nodes: number},
 *            notes?: import('./advice.js').Note[], disks?: Disk[],
 *            statistics?: string, unchecked?: string[], verification_backlog?: Backlog, last_backup?: {age_seconds: number}}} Status
 */
/** @typedef {NodeStatus & {tcpAddr: string, httpAddr: string, zone: string, 'last-contact': string | null}} DataNode */

/** @type {() => import('./data.js').Source<Status>} The window's title shows the verdict, also in a hidden tab. */
export const useStatus = () => use('cluster-status', { refresh: 'false' }, { whenHidden: true });

/** @type {() => import('./data.js').Source<{reasons: Cause[]}>} Of this server alone, which needs no leader to state it. */
export const useHealth = () => use('health', {}, { whenHidden: true });

/** @type {() => import('./data.js').Source<DataNode[]>} This server's list, with the states of a current status. */
export const useDataNodes = () => {
  const [own, status] = [use('data-nodes'), useStatus()];
  const stated = new Map((status.data ? status.data.data_nodes : []).map((node) => [node.id, node]));
  /** @type {(node: DataNode) => DataNode} */
  const merged = (node) => (status.error ? { ...stated.get(node.id), ...node } : { ...node, problem: '', ...stated.get(node.id) });
  /** @type {(node: DataNode) => DataNode} A running node that is unfit for clients shows that condition as its state. */
  const judged = (node) => (node.state === 'up' && node.unfit_for_clients && !status.error ? { ...node, state: node.unfit_for_clients } : node);
  const isKnown = own.data && (own.data.complete || own.data.nodes.length > 0);
  return { ...own, data: isKnown ? own.data.nodes.map(merged).map(judged) : undefined };
};

/** @type {(label: string, value: Child, ...details: Child[]) => HTMLElement} */
const figure = (label, value, ...details) => h('div.figure', {}, h('dt', {}, label), h('dd.value', {}, value), h('dd', {}, details));

/** @type {(tone: import('./parts.js').Tone, number: number, word: string) => Child} */
const finding = (tone, number, word) => number > 0 && [badge(tone, `${count(number)} ${word}`), ' '];

/** @type {(label: string, members: {state: string, unfit_for_clients?: string}[]) => HTMLElement} */
const running = (label, members) => {
  const states = members.map((member) => (member.state === 'up' && member.unfit_for_clients) || member.state);
  /** @type {(word: string) => number} */
  const having = (word) => states.filter((each) => each === word).length;
  const up = members.filter((member) => member.state === 'up').length;
  return figure(label, members.length > 0 ? `${count(up)} of ${count(members.length)} up` : 'none',
    Array.from(new Set(states)).filter((word) => word !== 'up').map((word) => finding(toneOf(word), having(word), word)));
};

/** @type {(status: Status) => HTMLElement} */
const verified = ({ shards, verification, 'verification_backlog': backlog }) => {
  const findings = [finding('warn', shards.incomplete, 'incomplete'), finding('warn', shards.conflicting, 'conflicting')];
  if (verification === 'off') return figure('Replicas verified', 'off', findings, h('div', {}, '[shards] verify-interval is 0'));
  if (shards.replicated === 0) return figure('Replicas verified', '–', 'No shard has several owners');
  // Only the share of the shards at rest should reach 100%, but those can be a small part of all.
  return figure('Replicas verified', `${count(shards.verified)} of ${count(shards.replicated)}`, findings,
    backlog && h('div', {}, backlog.shards_at_rest === 0 ? 'No replicated shard is at rest' :
      `${backlog.verified_at_rest_percent}% of the ${plural(backlog.shards_at_rest, 'shard')} at rest`),
    backlog && backlog.shards > 0 && h('div', {}, `${count(backlog.shards)} to compare: ${bytes(backlog.bytes)}`,
      Boolean(backlog.seconds) && `, about ${span(backlog.seconds || 0)}`),
    backlog && backlog.busy_shards > 0 && h('div', {}, `${count(backlog.busy_shards)} recently written`));
};

/** @type {(status: Status) => HTMLElement} */
const figures = (status) => {
  const { shards, survives, 'last_backup': backup } = status;
  const lost = shards['healthy-but-lost'] || 0;
  return h('dl.figures', {},
    running('Data nodes', status.data_nodes),
    running('Meta servers', status.servers),
    figure('Healthy shards', `${count(shards.healthy - lost)} of ${count(shards.total)}`, finding('bad', lost, 'lost'),
      finding('bad', shards.unavailable, 'unavailable'), finding('bad', shards.ownerless, 'ownerless'),
      finding('warn', shards.under_replicated, 'under-replicated')),
    verified(status),
    figure('Survives the loss of', plural(survives.data_nodes, 'data node'), `and ${plural(survives.servers, 'meta server')}`),
    figure('Last backup', backup ? `${span(backup.age_seconds)} ago` : 'none'));
};

/** @type {(status: Status, isStale: boolean) => HTMLElement} */
const noProblem = (status, isStale) => (isStale ?
  h('li.reason.idle', {}, h('p', {}, state('unknown'), ' The last status had no problem, but there is no current one.')) :
  h(`li.reason.${toneOf(status.verdict)}`, {}, h('p', {}, state(status.verdict), ' The cluster reports no problem',
    (status.notes || []).some(({ code }) => code === 'maintenance') && ' apart from the planned maintenance', '.')));

/** @type {(status: Status, isStale: boolean) => Child} */
export const statusReport = (status, isStale) => [
  figures(status),
  h('ul.reasons', {}, status.reasons.length > 0 ? status.causes.map(causeItem) : noProblem(status, isStale)),
  noteList(status.notes || [], status.verdict !== 'ok'),
  status.unchecked && status.unchecked.length > 0 &&
    h('p.muted', {}, `Not checked: ${status.unchecked.join(', ')}. See [shards] node-statistics.`),
];
