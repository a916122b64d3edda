// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One cause with its effects, its advice and its commands. A dangerous command appears only after a click.
import { renderAgain } from './data.js';
import { h } from './dom.js';
import { commandLine, linkTo, name, state, toneOf } from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {{verdict: string, code: string, text: string}} Finding */
/** @typedef {{code: string, text: string, advice?: string, commands?: string[]}} Note */
/** @typedef {{command: string, loss: string}} Dangerous */
/** @typedef {Finding & {advice?: string, do?: string, commands?: string[], dangerous?: Dangerous[], effects?: Finding[]}} Cause */

/** @type {Set<string>} The lists of dangerous commands that the user has opened. A list that changes is closed again. */
let opened = new Set();
/** @type {Set<string>} */
const rendered = new Set();

/** Call it after each rendering, so that a cause that returns starts closed. */
export const forgetHiddenCauses = () => {
  opened = new Set(Array.from(opened).filter((key) => rendered.has(key)));
  rendered.clear();
};

/** @type {(text: string) => string} */
export const sentence = (text) => (/^[a-z]+\b(?![-.:])/.test(text) ? text[0].toUpperCase() + text.slice(1) : text);

/** @type {(dangerous: Dangerous[]) => HTMLElement} */
const lastResort = (dangerous) => {
  const key = dangerous.map(({ command }) => command).join('\n');
  const isOpen = opened.has(key);
  rendered.add(key);
  const toggle = () => {
    if (!opened.delete(key)) opened.add(key);
    renderAgain();
  };
  return h(isOpen ? 'div.danger.open' : 'div.danger', {},
    h('button', { 'onclick': toggle, 'aria-expanded': String(isOpen) }, isOpen ? 'Hide the last resort' : 'Show the last resort…'),
    h('span.muted', {}, ' It cannot be undone.'),
    isOpen && dangerous.map(({ command, loss }) => [h('p', {}, h('strong', {}, 'This ', name(loss), ':')), commandLine(command)]));
};

/** @type {(finding: Finding) => Child} */
const mapLink = ({ code }) => /^(shards-|replicas-incomplete)/.test(code) && [' · ', h('a.nowrap', { href: linkTo('shards') }, 'Shard map')];

/** @type {(note: Note) => HTMLElement} A note has no verdict, so it takes no colour. */
export const noteItem = ({ text, advice = '', commands = [] }) =>
  h('li.reason.idle', {}, h('p', {}, 'Note: ', name(text)), h('p.advice', {}, name(sentence(advice))), commands.map(commandLine));

/** @type {(cause: Cause) => HTMLElement} */
export const causeItem = (cause) => {
  const { effects = [], commands = [], dangerous = [] } = cause;
  return h(`li.reason.${toneOf(cause.verdict)}`, {},
    h('p', {}, state(cause.verdict), ' ', h('strong', {}, name(sentence(cause.text))), mapLink(cause)),
    effects.length > 0 && h('ul.effects', { 'aria-label': 'Effects' },
      effects.map((effect, i) => h('li', {}, name(sentence(effect.text)), i === 0 && mapLink(effect)))),
    h('p.advice', {}, name(sentence(cause.advice || cause.do || '')),
      ['no-leader', 'left-behind'].includes(cause.code) && '. Read "Recover from a lost quorum" in the manual before you recover.'),
    commands.filter((line) => !dangerous.some(({ command }) => command === line)).map(commandLine),
    dangerous.length > 0 && lastResort(dangerous));
};
