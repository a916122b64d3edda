// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What each data node is doing: its current rates, each with a small chart of the last hour.
import { use } from './data.js';
import { h, svg } from './dom.js';
import { bytes, count, name, offsetOf, pager, section, span, table } from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {Record<string, number | undefined>} Figures By the keys of COLUMNS. A rate needs two samples. */
/** @typedef {{id: number, tcp_address: string, samples: Record<string, any>[]}} History */
/** @typedef {{end: number, seconds: number, gap: number}} Axis Unix seconds. A line breaks at a pause longer than `gap`. */

const NODES_PER_PAGE = 20;
const POLL_MS = 10000;
const [WIDTH, HEIGHT] = [84, 22];
/** A leader's history starts empty. The axis grows with it. */
const AXIS_SECONDS_MIN = 120;

/** @type {(value: number) => string} A rate above zero never reads 0. */
export const rate = (value) => {
  if (value > 0 && value < 0.1) return '<0.1';
  return value > 0 && value < 10 ? value.toFixed(1) : count(Math.round(value));
};
/** @type {(seconds: number) => string} */
const duration = (seconds) => (seconds < 1 ? `${rate(seconds * 1000)} ms` : `${rate(seconds)} s`);

const COLUMNS = [
  { key: 'points_per_second', title: 'Points/s', format: rate },
  { key: 'failed_writes_per_second', title: 'Failed writes/s', format: rate, isFault: true },
  { key: 'queries_per_second', title: 'Queries/s', format: rate },
  { key: 'query_seconds', title: 'Time per query', format: duration },
  { key: 'series', title: 'Series', format: count },
  { key: 'handoff_bytes', title: 'Queued handoff', format: bytes },
];

/** @type {(figures: Figures, key: string) => number | undefined} Without queries, there is no time per query. */
const valueOf = (figures, key) => (key === 'query_seconds' && !figures.queries_per_second ? undefined : figures[key]);
/** @type {(sample: Record<string, any>) => number} */
const timeOf = (sample) => Date.parse(sample.time) / 1000;
/** @type {(nodes: History[], key: string) => number} */
const peakOf = (nodes, key) => Math.max(0, ...nodes.flatMap((node) => node.samples.map((sample) => sample[key] || 0)));

/** @type {(node: History, key: string, axis: Axis, top: number) => string} A lone sample is a dot. */
const pathOf = (node, key, axis, top) => node.samples.filter((sample) => valueOf(sample, key) !== undefined).map((sample, i, samples) => {
  const x = WIDTH * (1 - (axis.end - timeOf(sample)) / axis.seconds);
  const point = `${x.toFixed(1)} ${(HEIGHT * (1 - sample[key] / (top || 1))).toFixed(1)}`;
  return i > 0 && timeOf(sample) - timeOf(samples[i - 1]) <= axis.gap ? `L${point}` : `M${point}h0`;
}).join('');

/** @type {(nodes: History[], interval: number) => Axis} By the leader's clock, which the browser's may not match. */
const axisOf = (nodes, interval) => {
  const times = nodes.flatMap(({ samples }) => [...samples.slice(0, 1), ...samples.slice(-1)].map(timeOf));
  const end = Math.max(0, ...times);
  return { end, seconds: Math.max(end - Math.min(end, ...times), AXIS_SECONDS_MIN), gap: 2.5 * interval };
};

/** @type {(history: {data_nodes: History[], interval_seconds: number}, current: Map<number, Figures | undefined>) => Child} */
const charts = ({ 'data_nodes': nodes, 'interval_seconds': interval }, current) => {
  /** @type {(node: History, key: string) => number | undefined} */
  const now = (node, key) => valueOf(current.get(node.id) || {}, key);
  /** @type {(node: History) => number} */
  const rank = (node) => (now(node, 'failed_writes_per_second') ? 0 : 1);
  const offset = offsetOf('workload');
  const shown = [...nodes].sort((a, b) => rank(a) - rank(b)).slice(offset, offset + NODES_PER_PAGE);
  const axis = axisOf(nodes, interval);
  const tops = COLUMNS.map(({ key }) => peakOf(shown, key));
  const rows = shown.map((node) => [name(node.tcp_address), ...COLUMNS.map(({ key, title, format, isFault }, column) => {
    const value = now(node, key);
    const label = `${title}: at most ${format(peakOf([node], key))} in the last ${span(axis.seconds)}`;
    return h(isFault && value ? 'div.trend.bad' : 'div.trend', { title: label },
      svg('svg.chart', { 'width': WIDTH, 'height': HEIGHT, 'role': 'img', 'aria-label': label },
        svg('path', { d: pathOf(node, key, axis, tops[column]) })),
      h('span', {}, value === undefined ? '–' : format(value)));
  })]);
  return [table(['Node', ...COLUMNS.map(({ title }) => title)], rows, 'No data nodes.'), pager(nodes.length, NODES_PER_PAGE, 'workload'),
    h('p.muted', {}, `The charts show the last ${span(axis.seconds)}. Those of one column share a scale that starts at 0.`)];
};

/** @type {(status: import('./status.js').Status) => Child} Nothing unless a leader collects statistics. */
export const workload = (status) => {
  const isLed = status.servers.some((server) => server.role === 'leader');
  if (status.statistics !== 'on' || !isLed || status.data_nodes.length === 0) return undefined;
  const current = new Map(status.data_nodes.map((node) => [node.id, node.workload]));
  return section('Workload', use('workload', {}, { every: POLL_MS }), (history) => charts(history, current));
};
