// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lists the sections of the manual that match the parameter `q`. It is not a module, because browsers load none from a file.
/* global lunr, SECTIONS */
'use strict';

const RESULTS_MAX = 40;
const EXCERPT_LENGTH = 260;

/** Operators and the manual use several words for these things. */
const SPELLINGS = Object.entries({
  backup: /\bback up\b/g,
  rollback: /\b(roll back|downgrade)\b/g,
  setup: /\bset up\b/g,
  forgotten: /\bforgot\b/g,
  enable: /\bturn on\b/g,
  tls: /\b(ssl|https)\b/g,
  authentication: /\bauth\b/g,
  certificate: /\bcerts?\b/g,
});

/**
 * The stems of a text's words. Negations stay, because they name symptoms such as "no leader".
 * @param {string} text
 * @returns {string[]}
 */
function terms(text) {
  const unified = SPELLINGS.reduce((result, [word, others]) => result.replace(others, word), text.toLowerCase());
  return [...unified.match(/[a-z0-9]+/g) || []]
    .filter((word) => word === 'no' || word === 'not' || lunr.stopWordFilter(word))
    .map((word) => lunr.stemmer(new lunr.Token(word)).toString());
}

/**
 * The share of `words` that `others` has too.
 * @param {string[]} words
 * @param {string[]} others
 * @returns {number}
 */
function shareIn(words, others) {
  return words.filter((word) => others.includes(word)).length / (words.length || 1);
}

/**
 * The matching sections, best first. Lunr's score rises if the heading says what the query says, if the section has all
 * the words, and if it has the exact text, such as a key or an error. The section's weight puts tasks first.
 * A name such as a key leads to the table that defines it.
 * @param {string} query in lower case
 * @returns {Section[]}
 */
function findSections(query) {
  const indexed = SECTIONS.map(({page, heading, text}, id) => ({id, page: terms(page), heading: terms(heading), text: terms(text)}));
  const builder = new lunr.Builder();
  builder.field('page', {boost: 0.5});
  builder.field('heading');
  builder.field('text');
  indexed.forEach((entry) => builder.add(entry));

  const wanted = terms(query);
  const isQuotation = /\w[-_.]\w/.test(query) || wanted.length > 3;
  /** @type {{ref: string, score: number}[]} */
  const matches = wanted.length ? builder.build().search(wanted.join(' ')) : [];
  const ranked = matches.map(({ref, score}) => {
    const section = SECTIONS[Number(ref)];
    const {page, heading, text} = indexed[Number(ref)];
    const isExact = `${section.heading} ${section.text}`.toLowerCase().includes(query);
    const fit = (1 + shareIn(wanted, heading) * shareIn(heading, wanted)) * shareIn(wanted, [...page, ...heading, ...text]);
    const quotation = isQuotation ? Number(isExact) + Number(section.names.includes(query)) : 0;
    return {section, quotation, rank: score * fit * section.weight * (isExact ? 1.2 : 1)};
  });
  ranked.sort((a, b) => b.quotation - a.quotation || b.rank - a.rank);
  return ranked.slice(0, RESULTS_MAX).map(({section}) => section);
}

/**
 * A paragraph with the text around the query, or around its longest word that occurs.
 * @param {string} text
 * @param {string} query in lower case
 * @returns {HTMLElement}
 */
function excerpt(text, query) {
  const lower = text.toLowerCase();
  const words = [query, ...query.match(/\w{3,}/g) || []].sort((a, b) => b.length - a.length);
  const word = words.find((each) => lower.includes(each)) || '';
  const at = lower.indexOf(word);
  const start = text.lastIndexOf(' ', at - EXCERPT_LENGTH / 3) + 1;
  const paragraph = document.createElement('p');
  const mark = Object.assign(document.createElement('mark'), {textContent: text.slice(at, at + word.length)});
  paragraph.append(start ? '… ' : '', text.slice(start, at), mark, text.slice(at + word.length, start + EXCERPT_LENGTH), '…');
  return paragraph;
}

/** @param {string} typed */
function showResults(typed) {
  const results = /** @type {HTMLElement} */ (document.getElementById('results'));
  document.getElementsByTagName('input')[0].value = typed;
  const query = typed.trim().toLowerCase();
  const sections = /[a-z0-9]/.test(query) ? findSections(query) : [];
  if (!sections.length) results.append('No section matches.');
  for (const {url, page, heading, text} of sections) {
    const textContent = page === heading ? page : `${page}: ${heading}`;
    results.append(Object.assign(document.createElement('a'), {href: url, textContent}), excerpt(text, query));
  }
}

showResults(new URLSearchParams(location.search).get('q') || '');
