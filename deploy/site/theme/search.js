// search.js - the search box and its results. ranking.js finds the sections.
"use strict";
/* global wordsOf, Index */

const RESULTS_MAX = 50;
const EXCERPT_CHARS = 220;
const root = new URL(".", document.currentScript.src);
const query = document.getElementById("query");
const results = document.getElementById("results");
let loading = null, index = null;

function element(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

// Shows the text around the first of the words, and highlights them.
function excerpt(section, words) {
  const isWanted = (text) => words.has(wordsOf(text)[0]);
  const first = [...section.text.matchAll(/[a-z\d]+/gi)].find(([word]) => isWanted(word))?.index ?? 0;
  const start = first < EXCERPT_CHARS / 2 ? 0 : section.text.lastIndexOf(" ", first - EXCERPT_CHARS / 4) + 1;
  const pieces = section.text.slice(start, start + EXCERPT_CHARS).split(/([a-z\d]+)/i);
  const paragraph = element("p", { textContent: start > 0 ? "…" : "" });
  paragraph.append(...pieces.map((piece) => isWanted(piece) ? element("b", { textContent: piece }) : piece));
  if (start + EXCERPT_CHARS < section.text.length) paragraph.append("…");
  return paragraph;
}

function describe(section, words) {
  const { page } = section;
  const title = section.isIntroduction ? page.title : `${page.title}: ${section.title}`;
  return [element("a", { href: new URL(`${page.path}#${section.anchor}`, root), textContent: title }),
    element("p", { textContent: page.path.replace(/\.html$/, "") }),
    excerpt(section, words)];
}

// The index has more than a megabyte, so only a reader who searches loads it.
function loadIndex() {
  const onload = () => {
    index = new Index(window.SEARCH_INDEX);
    search();
  };
  loading ??= document.head.appendChild(element("script", { src: new URL("search/search_index.js", root), onload }));
}

function search() {
  const isEmpty = query.value.trim() === "";
  if (!isEmpty) loadIndex();
  results.hidden = isEmpty || index === null;
  if (results.hidden) return;
  const { sections, words, missing } = index.search(query.value);
  const note = sections.length > RESULTS_MAX ? ` (showing the first ${RESULTS_MAX})` : "";
  const unknown = query.value.split(/[^a-z\d]+/i).filter((typed) => missing.includes(wordsOf(typed)[0]));
  results.replaceChildren(element("h2", { textContent: `Matching sections: ${sections.length}${note}` }),
    ...unknown.map((word) => element("p", { textContent: `No page has the word "${word}".` })),
    ...sections.slice(0, RESULTS_MAX).flatMap((section) => describe(section, words)));
  window.scrollTo(0, 0);
}

function clear() {
  query.value = "";
  search();
}

query.addEventListener("input", search);
query.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && !results.hidden) results.querySelector("a")?.click();
});
// A result on the current page only changes the anchor, so the page must be visible again.
results.addEventListener("click", (event) => {
  if (event.target.matches("a") && !event.ctrlKey && !event.metaKey) clear();
});
document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") clear();
  if (event.key === "/" && event.target !== query) {
    event.preventDefault();
    query.focus();
  }
});
search(); // The reader may have typed while the page was loading.
