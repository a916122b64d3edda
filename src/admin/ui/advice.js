// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One cause with its effects, its advice and its commands. A dangerous command appears only after a click.
import { renderAgain } from './data.js';
import { h } from './dom.js';
import { commandLine, linkTo, name, plural, state, toneOf } from './parts.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {{verdict: string, code: string, text: string}} Finding */
/** @typedef {{code: string, text: string, advice?: string, commands?: string[], statements?: string[]}} Note */
/** @typedef {{command: string, loss: string}} Dangerous */
/**
 * @typedef {Finding & {advice?: string, do?: string, commands?: string[], dangerous?: Dangerous[], effects?: Finding[],
 *                      impact?: string, errors?: string[]}} Cause
 */

/** @type {Set<string>} The keys of the folded parts that the user has opened. */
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

/** @type {(key: string, what: string) => {isOpen: boolean, button: HTMLElement}} */
const fold = (key, what) => {
  const isOpen = opened.has(key);
  rendered.add(key);
  const toggle = () => {
    if (!opened.delete(key)) opened.add(key);
    renderAgain();
  };
  return { isOpen, button: h('button', { 'onclick': toggle, 'aria-expanded': String(isOpen) }, isOpen ? `Hide ${what}` : `Show ${what}…`) };
};

/** @type {(dangerous: Dangerous[]) => HTMLElement} A list that changes is closed again. */
const lastResort = (dangerous) => {
  const { isOpen, button } = fold(dangerous.map(({ command }) => command).join('\n'), 'the last resort');
  return h(isOpen ? 'div.danger.open' : 'div.danger', {}, button,
    h('span.muted', {}, ' It cannot be undone.'),
    isOpen && dangerous.map(({ command, loss }) => [h('p', {}, h('strong', {}, 'This ', name(loss), ':')), commandLine(command)]));
};

/** @type {(finding: Finding) => boolean} */
const isOfShards = ({ code }) => /^(shards-|replicas-incomplete)/.test(code);

/** @type {(finding: Finding) => Child} */
const mapLink = (finding) => isOfShards(finding) && [' · ', h('a.nowrap', { href: linkTo('shards') }, 'Shard map')];

/** @type {(note: Note) => HTMLElement} A note has no verdict, so it takes no colour. */
const noteItem = ({ text, advice = '', commands = [], statements = [] }) =>
  h('li.reason.idle', {}, h('p', {}, 'Note: ', name(text)), h('p.advice', {}, name(sentence(advice))),
    [...statements, ...commands].map(commandLine));

/** @type {(notes: Note[], isFolded: boolean) => Child} */
export const noteList = (notes, isFolded) => {
  if (notes.length === 0) return null;
  const list = h('ul.reasons', { 'aria-label': 'Notes' }, notes.map(noteItem));
  if (!isFolded) return list;
  const { isOpen, button } = fold('notes', plural(notes.length, 'note'));
  return h('div.notes', {}, button, isOpen && list);
};

/** @type {(cause: Cause) => HTMLElement} */
export const causeItem = (cause) => {
  const { effects = [], commands = [], dangerous = [], errors = [] } = cause;
  return h(`li.reason.${toneOf(cause.verdict)}`, {},
    h('p', {}, state(cause.verdict), ' ', h('strong', {}, name(sentence(cause.text))), mapLink(cause)),
    cause.impact && h('p.impact', {}, name(sentence(cause.impact))),
    effects.length > 0 && h('ul.effects', { 'aria-label': 'Effects' },
      effects.map((effect, i) => h('li', {}, name(sentence(effect.text)), i === effects.findIndex(isOfShards) && mapLink(effect)))),
    h('p.advice', {}, name(sentence(cause.advice || cause.do || '')),
      ['no-leader', 'left-behind'].includes(cause.code) && '. Read "Recover from a lost quorum" in the manual before you recover.'),
    commands.filter((line) => !dangerous.some(({ command }) => command === line)).map(commandLine),
    errors.map((error) => h('p.muted', {}, 'Last error of ', name(error))),
    dangerous.length > 0 && lastResort(dangerous));
};
