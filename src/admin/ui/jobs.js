// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shard jobs with their progress, and the plan that `rebalance` would start.
import { use } from './data.js';
import { h } from './dom.js';
import {
  bytes, command, count, linkTo, linkWith, name, offsetOf, pager, place, plural, section, span, state, table, utc,
} from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/**
 * @typedef {{action: string, shard: number, database: string, src: string, dest: string, replaces: string,
 *            bytes: number, reason: string}} Move
 */
/** @typedef {Move & {state: string, step: string, detail: string}} Task */
/**
 * @typedef {{id: number, kind: string, state: string, created: string, finished: string | null, shards: number,
 *            'shards-done': number, 'shards-failed': number, bytes: number, 'bytes-done': number,
 *            'seconds-left': number | null, waiting: string, 'shards-running'?: number, percent?: number,
 *            'bytes-per-second'?: number | null, 'transfer-seconds-left'?: number | null,
 *            wait?: {cause: string, 'seconds-left': number} | null}} Job
 */
/** @typedef {{tcpAddr: string, state: string, shards: number, bytes: number, 'shards-after': number, 'bytes-after': number}} Usage */
/**
 * @typedef {{'move-count': number, 'refusal-count': number, bytes: number, moves: Move[], nodes: Usage[],
 *            refusals: {shard: number, reason: string}[], warnings: string[]}} Plan
 */
/** @typedef {{kind: string, state: string, database: string, subject: string, detail: string}} Repair */

const TASKS_PER_PAGE = 20;
/** By the filter's name in the API. */
const TASK_FILTERS = {
  running: { title: 'Active', none: 'No task is active now.' },
  notable: { title: 'Failures and findings', none: 'No task has failed or found a difference.' },
  all: { title: 'All', none: 'No tasks.' },
};

/** @type {(job: Job) => Child} A known wait, and the longer of the two estimates, as influxd-ctl shows them. */
const timeLeft = (job) => {
  const [whole, transfers] = [job['seconds-left'], job['transfer-seconds-left'] || 0];
  if (job.wait) {
    const { cause, 'seconds-left': seconds } = job.wait;
    return h('div', {}, `waiting for ${cause === 'grace' ? 'move-grace' : 'a safe deletion'}, ${span(seconds)} left`,
      whole !== null && whole > seconds && ` (job: about ${span(whole)})`);
  }
  if (transfers > (whole || 0)) return h('div', {}, `about ${span(transfers)} left for transfers`);
  return whole !== null && `, about ${span(whole)} left`;
};

/** @type {(jobs: Job[]) => HTMLElement} */
export const jobsTable = (jobs) => table(['Job', 'State', 'Progress', 'Started (UTC)', 'Now'], jobs.map((job) => [
  h('a.nowrap', { href: linkTo('jobs', { id: job.id }) }, `${job.id} ${job.kind}`),
  state(job.state),
  [!job.finished && h('div.nowrap', {}, h('progress', { 'max': 100, 'value': job.percent, 'aria-hidden': 'true' }),
    ` ${job.percent}% of its steps`),
    h('div.nowrap', {}, `${count(job['shards-done'])} of ${plural(job.shards, 'shard')} done`,
      Boolean(job['shards-running']) && `, ${count(job['shards-running'] || 0)} under way`,
      job['shards-failed'] > 0 && `, ${count(job['shards-failed'])} failed`),
    h('div.muted.nowrap', {}, !job.finished && job['bytes-done'] > 0 && `${bytes(job['bytes-done'])} of `, bytes(job.bytes),
      Boolean(job['bytes-per-second']) && `, ${bytes(job['bytes-per-second'] || 0)}/s`, timeLeft(job))],
  h('span.nowrap', {}, utc(job.created)),
  job.finished ? h('span.muted', {}, `ended ${utc(job.finished)}`) : name(job.waiting),
]), 'No jobs. Moves, heals, drains and repairs appear here.');

/** @type {(list: ReturnType<typeof use>) => Child} The fills and recomputations in a reply of `jobs`. */
export const repairs = (list) => h('div', {}, Boolean(list.data && list.data['repair-count']) && section('Automatic repairs', list,
  (/** @type {{repairs: Repair[], 'repair-count': number}} */ { repairs: shown, 'repair-count': total }) => [
    table(['Kind', 'State', 'Database', 'Subject', 'Detail'], shown.map((each) =>
      [each.kind, state(each.state), name(each.database), name(each.subject), name(each.detail)]), ''),
    h('p.muted', {}, total > shown.length && `${count(total - shown.length)} more follow. `, 'The leader carries them out by itself.'),
  ]));

/** @type {(move: Move) => Child[]} */
const moveCells = (move) => [
  [move.shard, ' ', h('span.muted', {}, name(move.database))],
  [move.replaces ? 'copy' : move.action, ' ', name(move.src), move.dest && [' → ', name(move.dest)],
    move.replaces && h('div.muted', {}, 'replaces ', name(move.replaces))],
  bytes(move.bytes),
];

/** @type {(job: Job) => keyof TASK_FILTERS} */
const filterOf = (job) => {
  const { tasks } = place().query;
  if (tasks === 'running' || tasks === 'notable' || tasks === 'all') return tasks;
  if (!job.finished) return 'running';
  return job['shards-failed'] > 0 ? 'notable' : 'all';
};

/** @type {(job: Job) => HTMLElement} */
const jobTasks = (job) => {
  const [{ id }, filter, offset] = [job, filterOf(job), offsetOf()];
  return section(`Job ${id}`, use('jobs', { id, tasks: filter, offset, limit: TASKS_PER_PAGE }),
    (/** @type {{tasks: Task[], 'next-offset': number | null}} */ { tasks, 'next-offset': next }) => [
      jobsTable([job]),
      !job.finished && [command('jobs', job.state === 'paused' ? 'resume' : 'pause', id), command('jobs', 'cancel', id)],
      h('nav.chips.filters', { 'aria-label': 'Tasks' }, Object.entries(TASK_FILTERS).map(([key, { title }]) =>
        h('a.chip', { 'href': linkTo('jobs', { id, tasks: key }), 'aria-current': key === filter && 'true' }, title))),
      table(['Shard', 'Task', '#Size', 'State', 'Detail'], tasks.map((task) => [...moveCells(task),
        h('span.nowrap', {}, state(task.state), task.state === 'running' && ` ${task.step}`), name(task.detail || task.reason)]),
      TASK_FILTERS[filter].none),
      // The offset of a filtered list is a position among all tasks, so only the next page is known.
      filter === 'all' ? pager(job.shards, TASKS_PER_PAGE) : (offset > 0 || next !== null) && h('nav.pager', { 'aria-label': 'Pages' },
        h('a', { href: offset > 0 && linkWith({ offset: '' }) }, '← First'),
        h('a', { href: next !== null && linkTo('jobs', { id, tasks: filter, offset: next }) }, 'Next →')),
    ]);
};

/** @type {(all: Job[]) => Job | undefined} The job that the address names, or else the oldest one that runs. */
const chosenJob = (all) => {
  const { id } = place().query;
  const active = all.filter((each) => !each.finished).reverse();
  return id ? all.find((each) => String(each.id) === id) : active.find((each) => each.state === 'running') || active[0];
};

/** @type {(plan: Plan) => Child} */
const preview = (plan) => [
  h('p', {}, plan['move-count'] === 0 ? 'A rebalance would move nothing.' :
    [`A rebalance would change ${plural(plan['move-count'], 'shard')} (${bytes(plan.bytes)}). To start it:`,
      command('rebalance')]),
  plan.warnings.map((warning) => h('p.note', {}, name(warning))),
  table(['Node', 'State', '#Shards', '#Size'], plan.nodes.map((node) => [name(node.tcpAddr), state(node.state),
    `${count(node.shards)} → ${count(node['shards-after'])}`, `${bytes(node.bytes)} → ${bytes(node['bytes-after'])}`]),
  'The cluster has no data nodes.'),
  plan.moves.length > 0 && [h('h3', {}, `Moves (${count(plan.moves.length)} of ${count(plan['move-count'])})`),
    table(['Shard', 'Task', '#Size', 'Reason'], plan.moves.map((move) => [...moveCells(move), name(move.reason)]), '')],
  plan.refusals.length > 0 && [h('h3', {}, `Not possible (${count(plan.refusals.length)} of ${count(plan['refusal-count'])})`),
    table(['Shard', 'Reason'], plan.refusals.map((refusal) => [refusal.shard, name(refusal.reason)]), '')],
];

/** @type {() => Child} */
export const jobs = () => {
  const { id, plan } = place().query;
  const list = use('jobs');
  // Planning asks every data node, so it runs once per request and is not polled.
  const planned = plan && use('rebalance', { plan }, { every: Infinity, timeout: 35000 });
  /** @type {Job[]} */
  const all = list.data ? list.data.jobs : [];
  const chosen = planned ? undefined : chosenJob(all);
  const others = all.filter((job) => job !== chosen);
  const detail = chosen ? jobTasks(chosen) : id && list.data && h('section', {}, 'Job ', name(id), ' does not exist, or has left the history.');
  return [
    h('p', {}, h('a.button', { href: linkTo('jobs', { plan: (Number(plan) || 0) + 1 }) },
      plan ? 'Preview again' : 'Preview a rebalance'), h('span.muted', {}, ' A preview changes nothing.')),
    h('div', {}, planned ? section('Rebalance preview', planned, preview) : detail),
    repairs(list),
    (!chosen || others.length > 0) && section(chosen ? 'Other jobs' : 'Jobs', list, () => jobsTable(others)),
  ];
};
