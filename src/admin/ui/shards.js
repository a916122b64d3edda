// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The shard map of one retention policy, and the shards behind one of its cells.
import { SHARD_FAULTS, faults } from './catalog.js';
import { use } from './data.js';
import { h } from './dom.js';
import {
  badge, bytes, command, count, linkTo, linkWith, name, offsetOf, pager, place, plural, searchBox, section, state, table,
  toneOf, utc, whyEmpty,
} from './parts.js';
import { useDataNodes } from './status.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./status.js').DataNode} DataNode */
/** @typedef {import('./catalog.js').Database} Database */
/** @typedef {{database: string, policy: string}} Policy */
/** @typedef {Record<string, any>} Cell `shards`, `bytes`, a count for each of ACTIVITIES, and those of FAULTS in `states`. */
/** @typedef {{first: string, last: string, start: string, end: string, groups: number, cells: Record<string, Cell>}} Column */
/** @typedef {{id: number, tcpAddr: string, copy: string, bytes: number | null}} Owner */
/**
 * @typedef {{id: number, start: string, end: string, state: string, wanted: number, job: number, owners: Owner[],
 *            activities: {id: number, tcpAddr: string, activity: string}[]}} Shard
 */

const SHARDS_PER_PAGE = 10;
const CHIPS_MAX = 12;
const COLUMNS_PER_LABEL = 6;
const NO_CELL = { cell: '', to: '', node: '', offset: '' };
/** A cell shows the first of each list that applies to one of its shards. */
const FAULTS = SHARD_FAULTS.map((word) => ({ word, look: toneOf(word), mark: toneOf(word) === 'bad' ? '✕' : '▲' }));
const ACTIVITIES = [
  { word: 'receiving', look: 'receiving', mark: '↓' },
  { word: 'sending', look: 'sending', mark: '↑' },
  { word: 'removing', look: 'removing', mark: '−' },
  { word: 'queued', look: 'queued', mark: '…' },
];

/** @type {(databases: Database[], chosen: Policy) => HTMLElement} */
const picker = (databases, chosen) => h('nav.chips', { 'aria-label': 'Retention policies' },
  databases.flatMap((database) => database.policies.map((policy) => h('a.chip', {
    'href': linkTo('shards', { database: database.name, policy: policy.name, search: place().query.search }),
    'aria-current': database.name === chosen.database && policy.name === chosen.policy && 'true',
  }, name(database.name), h('span.muted', {}, ' / ', name(policy.name)), faults([policy])))).slice(0, CHIPS_MAX),
  databases.flatMap((database) => database.policies).length > CHIPS_MAX && h('span.muted', {}, 'and more: search to find one'));

/** @type {(event: KeyboardEvent & {target: HTMLElement}) => void} Arrow keys go to the next cell with shards. */
const moveFocus = (event) => {
  /** @type {Record<string, number[]>} */
  const steps = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };
  const [from, grid] = [event.target.closest('td'), event.target.closest('tbody')];
  if (!steps[event.key] || !from || !grid) return;
  event.preventDefault();
  const [dx, dy] = steps[event.key];
  const start = Array.from(grid.rows).findIndex((row) => row.contains(from));
  for (let x = from.cellIndex + dx, y = start + dy; grid.rows[y] && grid.rows[y].cells[x]; x += dx, y += dy) {
    const distance = (/** @type {HTMLElement} */ link) => Math.abs(Number(link.dataset.column) + 1 - x);
    const links = Array.from((dy ? grid.rows[y] : grid.rows[y].cells[x]).querySelectorAll('a'));
    const [nearest] = links.sort((a, b) => distance(a) - distance(b));
    if (nearest) return nearest.focus();
  }
};

/** @type {(column: Column, position: number, row: {id: number, label: string}, isTabStop: boolean) => HTMLElement} */
const cellLink = (column, position, row, isTabStop) => {
  const cell = { ...column.cells[row.id], ...column.cells[row.id].states };
  const kinds = [FAULTS, ACTIVITIES].map((list) => list.filter(({ word }) => cell[word] > 0));
  const shown = kinds.flatMap((list) => list.slice(0, 1));
  const label = [`${row.label}, from ${utc(column.start)}: ${plural(cell.shards, 'shard')}`, bytes(cell.bytes),
    ...kinds.flat().map(({ word }) => `${count(cell[word])} ${word}`)].join(', ');
  const { query } = place();
  return h(`a.cell.${shown.length > 0 ? shown[0].look : 'ok'}`, {
    'href': linkWith({ cell: column.first, to: column.last, node: row.id, offset: '' }),
    'title': label, 'aria-label': label, 'tabindex': isTabStop ? 0 : -1, 'data-column': position,
    'aria-current': query.cell === column.first && query.node === String(row.id) && 'true',
  }, shown.map(({ mark }) => mark).join(''));
};

/** @type {(columns: Column[], nodes: DataNode[]) => HTMLElement} */
const grid = (columns, nodes) => {
  const rows = nodes.map((node) => ({ id: node.id, label: node.tcpAddr, state: node.state }));
  if (columns.some((column) => column.cells[0])) rows.unshift({ id: 0, label: 'no owner', state: 'ownerless' });
  const isDaily = columns.every((column) => column.start.includes('T00:00:00'));
  const step = Math.max(1, Math.min(COLUMNS_PER_LABEL, Math.ceil(columns.length / (innerWidth < 700 ? 2 : 6))));
  const labels = columns.flatMap((column, i) => (i % step ? [] : [
    h('th', { scope: 'col', colspan: Math.min(step, columns.length - i) }, utc(column.start).slice(0, isDaily ? 10 : 16))]));
  return h('div.scroll', {}, h('table.map', { onkeydown: moveFocus },
    h('thead', {}, h('tr', {}, h('th.corner', { scope: 'col' }, 'UTC'), labels)),
    h('tbody', {}, rows.map((row) => {
      const tabStop = columns.findIndex((column) => column.cells[row.id]);
      return h(['down', 'hung', 'refused'].includes(row.state) ? 'tr.down' : 'tr', {}, h('th', { scope: 'row' }, name(row.label), row.state !== 'up' && [' ', state(row.state)]),
        columns.map((column, i) => h('td', {}, column.cells[row.id] && cellLink(column, i, row, i === tabStop))));
    }))));
};

const legend = () => h('p.legend', {},
  [{ word: 'healthy', look: 'ok', mark: '' }, { word: 'lost or unreadable', look: 'bad', mark: '✕' },
    { word: 'a replica is missing or differs', look: 'warn', mark: '▲' }, ...ACTIVITIES]
    .map(({ look, mark, word }) => h('span', {}, h(`span.cell.${look}`, { 'aria-hidden': 'true' }, mark), word)),
  h('span.muted', {}, 'Select a cell to see its shards.'));

/** @type {(shard: Shard, node: number, nodes: DataNode[]) => Child} What an operator would do next. */
const nextStep = (shard, node, nodes) => {
  if (shard.job) return command('jobs', 'show', shard.job);
  const overview = h('a', { href: linkTo('overview') }, 'overview');
  if (shard.state === 'lost') return ['Its earlier points are on no node. The ', overview, ' says what to do.'];
  if (shard.state === 'ownerless') return 'Start the node that holds its files; the leader then assigns it.';
  if (nodes.some((each) => each.state === 'refused' && shard.owners.some(({ id }) => id === each.id))) {
    return ['An owner runs, but is refused. The ', overview, ' gives the cause.'];
  }
  if (shard.state === 'unavailable') return 'Start an owner, or check its log for this shard.';
  const [destination] = nodes.filter((each) => each.state !== 'down' && !each['unfit-for-shards'] && !shard.owners.some(({ id }) => id === each.id))
    .sort((a, b) => a.bytes - b.bytes || a.shards - b.shards);
  if (shard.state === 'incomplete') return command('heal');
  if (shard.state === 'doubted') return ['A copy may lack points.', command('entropy', 'repair', shard.id)];
  if (shard.state === 'conflicting') return ['Its replicas hold different values. The ', overview, ' says what to do.'];
  if (shard.state === 'incomparable') return ['Its replicas cannot be compared. The ', overview, ' gives the cause.'];
  if (shard.state === 'under-replicated') {
    const isDown = shard.owners.some(({ copy }) => copy === 'down');
    const canHeal = destination || shard.owners.some(({ copy }) => copy === 'missing' || copy === 'incomplete');
    if (canHeal) return [isDown && 'Start the owner. If it is lost:', command('heal')];
    return [isDown && 'Start the owner. ', 'No other node can take a replica now; see the ', overview, '.'];
  }
  const source = shard.owners.find((owner) => owner.id === node);
  return [h('div.muted', {}, 'None needed.', source && destination && ' To move it, for example:'),
    source && destination && command('move-shard', source.tcpAddr, destination.tcpAddr, shard.id)];
};

/** @type {(shard: Shard) => Child} The owners, and the other nodes that its job works on. */
const copies = ({ owners, activities }) => {
  /** @type {(id: number) => Child} */
  const activityOf = (id) => ACTIVITIES.filter(({ word }) => activities.some((each) => each.id === id && each.activity === word))
    .map(({ word, mark }) => [' ', badge(word === 'queued' ? 'idle' : 'busy', word, mark)]);
  return [
    owners.map((owner) => h('div.nowrap', {}, name(owner.tcpAddr),
      h('span.muted', {}, ` ${owner.bytes === null ? 'not listed' : bytes(owner.bytes)} `),
      owner.copy !== 'ok' && state(owner.copy), activityOf(owner.id))),
    activities.filter(({ id }) => !owners.some((owner) => owner.id === id)).map(({ id, tcpAddr }) =>
      h('div.nowrap', {}, name(tcpAddr), h('span.muted', {}, ' not an owner'), activityOf(id))),
  ];
};

/** @type {(policy: Policy, nodes: DataNode[]) => HTMLElement} */
const cellShards = (policy, nodes) => {
  const { cell: first, to: last, node } = place().query;
  const source = use('shard-map/cell', { ...policy, first, last, node, offset: offsetOf() });
  return section('Selected shards', source, (/** @type {{total: number, shards: Shard[]}} */ { total, shards }) => [
    first !== last && h('p', {}, h('a', { href: linkWith({ first, last, ...NO_CELL }) }, 'Zoom in to this time range')),
    table(['Shard', 'Time (UTC)', 'Health', 'Copies', 'Next step'], shards.map((shard) => [
      shard.id,
      [h('div.nowrap', {}, utc(shard.start)), h('div.muted.nowrap', {}, `to ${utc(shard.end)}`)],
      [h('div', {}, state(shard.state)), shard.job > 0 &&
        h('a', { href: linkTo('jobs', { id: shard.job }) }, badge('busy', `job ${shard.job}`))],
      copies(shard),
      nextStep(shard, Number(node), nodes),
    ]), 'This node has no shard in this time range now.'),
    pager(total, SHARDS_PER_PAGE),
  ]);
};

/** @type {(policy: Policy) => Child} */
const policyMap = (policy) => {
  const { first, last, cell } = place().query;
  const nodes = useDataNodes().data || [];
  const source = use('shard-map', { ...policy, first, last, columns: innerWidth < 700 ? 12 : 36 });
  return [
    section('Shard map', source, (/** @type {{columns: Column[], groups: number, replication: number}} */ map) => [
      h('p', {}, h('strong', {}, name(policy.database), ' / ', name(policy.policy)),
        `: ${plural(map.groups, 'shard group')}, replication ${map.replication}`,
        map.groups > map.columns.length && `, about ${count(map.columns[0].groups)} groups per column`, '. ',
        first && h('a', { href: linkWith({ first: '', last: '', ...NO_CELL }) }, 'Show all times')),
      map.groups > 0 ? [grid(map.columns, nodes), legend()] :
        h('p.none', {}, first ? 'No shards in this time range.' : 'No shards yet. The first write creates one.'),
    ]),
    cell && cellShards(policy, nodes),
  ];
};

/** @type {(policy: import('./catalog.js').Policy) => number} The position of its worst state in SHARD_FAULTS. */
const urgency = ({ states }) => [...SHARD_FAULTS, ''].findIndex((word) => word === '' || states[word] > 0);

/** @type {(database: Database) => number} Databases with faulty shards come first, and `_internal` last. */
const rank = ({ name: database, policies }) => Math.min(...policies.map(urgency)) + (database === '_internal' ? 1 : 0);

/** @type {(search: string) => import('./data.js').Source<Database[]>} By rank, and then the largest first. */
const useDatabases = (search) => {
  // Each response is only the first page in its order.
  const [largest, faulty] = [use('databases', { search, order: 'size' }, { every: 5000 }), use('databases', { search })];
  if (!largest.data || !faulty.data) return { ...(faulty.data ? largest : faulty), data: undefined };
  /** @type {Map<string, Database>} */
  const byName = new Map([...largest.data.databases, ...faulty.data.databases].map((each) => [each.name, each]));
  const offered = Array.from(byName.values()).filter((each) => each.policies.length > 0);
  return { ...faulty, data: offered.sort((a, b) => rank(a) - rank(b) || b.bytes - a.bytes) };
};

/** @type {() => Child} */
export const shards = () => {
  const { query } = place();
  const source = useDatabases(query.search);
  const databases = source.data || [];
  let chosen = query.database ? { database: query.database, policy: query.policy || '' } : undefined;
  if (!chosen && databases.length > 0) {
    const { name: database, policies } = databases[0];
    const [policy] = [...policies].sort((a, b) => urgency(a) - urgency(b) || Number(b.default) - Number(a.default));
    chosen = { database, policy: policy.name };
    // Otherwise the map would jump to another policy when the order changes.
    if (!query.search) history.replaceState(null, '', linkWith(chosen));
  }
  const shown = chosen;
  return [
    searchBox('Find a database'),
    section('Retention policies', source, () => (shown && databases.length > 0 ? picker(databases, shown) :
      h('p.none', {}, whyEmpty(0, 'This server knows no databases yet.')))),
    shown && policyMap(shown),
  ];
};
