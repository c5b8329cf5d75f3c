// search.js - searches the index that mkdocs builds. A section matches if it contains every word of the query.
"use strict";

const RESULTS_MAX = 50;
const EXCERPT_CHARS = 220;
const root = new URL(".", document.currentScript.src);
const query = document.getElementById("query");
const results = document.getElementById("results");
let loading = null, sections = null;

// The index has an entry for each heading, and one without an anchor that repeats the whole page.
function readSections(entries) {
  const titles = new Map();
  return entries.filter((entry) => entry.location.includes("#")).map(({ location, title, text }) => {
    const path = location.split("#")[0];
    if (!titles.has(path)) titles.set(path, title);
    return { location, title, text, path, page: titles.get(path), heading: title.toLowerCase(), body: text.toLowerCase() };
  });
}

// Headings count most, and short ones more than long ones. Repetitions in the text break ties.
function score(section, words) {
  const { heading, body } = section, page = section.page.toLowerCase(), phrase = words.join(" ");
  if (!words.every((word) => heading.includes(word) || body.includes(word) || page.includes(word))) return 0;
  const inHeading = words.filter((word) => heading.includes(word)).join(" ").length;
  const repetitions = Math.min(body.split(phrase).length - 1, 5);
  return 1 + 10 * inHeading / phrase.length + 20 * inHeading / heading.length + repetitions;
}

function element(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

function describe(section, words) {
  const start = Math.max(0, section.body.indexOf(words[0]) - EXCERPT_CHARS / 4);
  const excerpt = section.text.slice(start, start + EXCERPT_CHARS);
  const title = section.title === section.page ? section.title : `${section.page}: ${section.title}`;
  return [element("a", { href: new URL(section.location, root), textContent: title }),
    element("p", { textContent: section.path.replace(/\.html$/, "") }),
    element("p", { textContent: `${start > 0 ? "…" : ""}${excerpt}…` })];
}

// The index has a few megabytes, so only a reader who searches loads it.
function loadIndex() {
  const onload = () => {
    sections = readSections(window.SEARCH_INDEX.docs);
    search();
  };
  loading ??= document.head.appendChild(element("script", { src: new URL("search/search_index.js", root), onload }));
}

function search() {
  const words = query.value.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length > 0) loadIndex();
  results.hidden = words.length === 0 || sections === null;
  if (results.hidden) return;
  const found = sections.map((section) => ({ section, score: score(section, words) }))
    .filter((match) => match.score > 0).sort((a, b) => b.score - a.score);
  const count = found.length > RESULTS_MAX ? `${found.length} (showing the first ${RESULTS_MAX})` : found.length;
  results.replaceChildren(element("h2", { textContent: `Matching sections: ${count}` }),
    ...found.slice(0, RESULTS_MAX).flatMap((match) => describe(match.section, words)));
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
