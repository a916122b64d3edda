// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lists the sections of the manual that match the parameter `q`. It is not a module, because browsers load none from a file.
/* global lunr, SECTIONS */
'use strict';

const RESULTS_MAX = 40;
const EXCERPT_LENGTH = 260;

/**
 * The matching sections: first those with the exact text, such as a key or an error, and then by lunr's score.
 * @param {string} query in lower case
 * @returns {Section[]}
 */
function findSections(query) {
  lunr.tokenizer.separator = /[^a-z0-9]+/;
  const builder = new lunr.Builder();
  builder.pipeline.add(lunr.stopWordFilter, lunr.stemmer);
  builder.searchPipeline.add(lunr.stopWordFilter, lunr.stemmer);
  builder.field('heading', {boost: 2});
  builder.field('text');
  // Design records, tests and old changes rarely answer an operator's question.
  SECTIONS.forEach((section, id) => builder.add({...section, id}, {boost: /decisions|testing|CHANGELOG/.test(section.url) ? 0.4 : 1}));

  /** @type {{ref: string}[]} */
  const matches = builder.build().search(lunr.tokenizer(query).join(' '));
  const sections = matches.map((match) => SECTIONS[Number(match.ref)]);
  const exact = sections.filter((section) => `${section.heading} ${section.text}`.toLowerCase().includes(query));
  return [...new Set([...exact, ...sections])].slice(0, RESULTS_MAX);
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
