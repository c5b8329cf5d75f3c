// ranking.js - orders the sections of the manual by how well they answer a query.
//
// A section that is about a word ranks above one that mentions it, and rare words count more than common ones.
// There is no list of synonyms: to make a page appear for a term, use the term in its title or its introduction.
"use strict";
/* global wordsOf, Vocabulary */
/* exported Index */

// Most readers need the page that teaches a task. The table of contents repeats the titles of all pages.
const PART_WEIGHTS = { reference: 0.65, internals: 0.4, "index.html": 0.2 };
const HEADING = 3; // The words are in the section's heading,
const WHOLE_HEADING = 2; // and the heading has few others.
const TITLE = 1.5; // They are in the title of the section's page.
const INTRODUCTION = 3; // They are at the start of the page, or in its line of the table of contents.
const TEXT = 1.5; // They are in the section's text.
const PAGE_TEXT = 1.5; // They are frequent in the page that the section introduces.
const PHRASE = 0.6; // The weight of two adjacent words of the query, relative to one word.
const EXACT_NAME = 3; // The factor for a heading such as "SET" that the query spells exactly.
const SAME_PAGE = 0.8; // The factor for each earlier result from the same page.
const SCORE_SHARE_MIN = 0.1; // Results with less of the best score are left out.
const TYPICAL_WORDS = 100; // The length of a section.
const INTRODUCTION_WORDS = 50;

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

// A term is one word or a phrase: a list with the forms of each word. Returns the weight of each occurrence.
function occurrences(term, words) {
  const found = [];
  for (let i = 0; i < words.length; i++) {
    if (!term[0].has(words[i])) continue;
    const weight = Math.min(...term.map((forms, j) => forms.get(words[i + j]) ?? 0));
    if (weight > 0) found.push(weight);
  }
  return found;
}

function presence(term, words) {
  return Math.max(0, ...occurrences(term, words));
}

// Grows from 0 to 1 with the occurrences, and more slowly in a long text, as in BM25.
function frequency(term, words) {
  const count = sum(occurrences(term, words));
  return count / (count + 0.5 + words.length / TYPICAL_WORDS);
}

function relevance(term, { page, heading, words, isIntroduction }) {
  const inHeading = presence(term, heading);
  const own = HEADING * inHeading + TEXT * frequency(term, words) + TITLE * presence(term, page.names);
  if (!isIntroduction) return own;
  return own + INTRODUCTION * presence(term, page.introduction) + PAGE_TEXT * frequency(term, page.words);
}

// Is 1 if the heading and the query have the same words.
function headingOverlap(terms, { heading }) {
  return sum(terms.map((term) => presence(term, heading))) / Math.max(heading.length, terms.length, 1);
}

function spreadOverPages(matches) {
  const earlier = new Map();
  for (const match of matches.sort((a, b) => b.score - a.score)) {
    const count = earlier.get(match.section.page) ?? 0;
    earlier.set(match.section.page, count + 1);
    match.score *= SAME_PAGE ** count;
  }
  return matches.sort((a, b) => b.score - a.score);
}

class Index {
  // hooks.py writes the pages.
  constructor(pages) {
    this.sections = pages.flatMap(({ path, summary, sections }) => {
      const title = sections[0].title;
      const page = { path, title, weight: PART_WEIGHTS[path.split("/")[0]] ?? 1 };
      const parsed = sections.map((section, i) =>
        ({ ...section, page, heading: wordsOf(section.title), words: wordsOf(section.text), isIntroduction: i === 0 }));
      page.names = wordsOf(`${title} ${path.replace(/.*\/|\.html$/g, "")}`);
      page.introduction = [...wordsOf(summary), ...parsed[0].words.slice(0, INTRODUCTION_WORDS)];
      page.words = parsed.flatMap((section) => [...section.heading, ...section.words]);
      return parsed;
    });
    this.vocabulary = new Vocabulary(this.sections.filter((section) => section.isIntroduction)
      .flatMap(({ page }) => [...page.names, ...page.introduction, ...page.words]));
  }

  // Returns the rarity of a term, and its relevance to each section.
  measure(term) {
    const relevances = this.sections.map((section) => relevance(term, section));
    const count = relevances.filter(Boolean).length;
    return { rarity: Math.log(1 + this.sections.length / (count + 1)), relevances };
  }

  // Returns the matching sections, the best first, the words to highlight, and the words that no page has.
  search(query) {
    const parsed = this.vocabulary.parse(query);
    const missing = parsed.filter(({ forms }) => forms.size === 0).map(({ word }) => word);
    const terms = parsed.filter(({ forms }) => forms.size > 0).map(({ forms }) => [forms]);
    const words = terms.map((term) => this.measure(term));
    const phrases = terms.slice(1).map((term, i) => this.measure([...terms[i], ...term]));
    const rarity = sum(words.map((word) => word.rarity));

    const matches = this.sections.map((section, i) => {
      const total = (measures) => sum(measures.map((term) => term.rarity * term.relevances[i])) / rarity;
      const coverage = sum(words.map((word) => word.relevances[i] > 0 ? word.rarity : 0)) / rarity;
      const score = total(words) + PHRASE * total(phrases) + WHOLE_HEADING * headingOverlap(terms, section);
      const isName = section.title === query.trim() && !/^[A-Z]?[a-z]+$/.test(section.title);
      return { section, score: score * coverage ** 2 * section.page.weight * (isName ? EXACT_NAME : 1) };
    }).filter((match) => match.score > 0);

    const scoreMin = SCORE_SHARE_MIN * Math.max(...matches.map((match) => match.score));
    const sections = spreadOverPages(matches.filter((match) => match.score >= scoreMin)).map((match) => match.section);
    return { sections, missing, words: new Set(terms.flatMap(([forms]) => [...forms.keys()])) };
  }
}
