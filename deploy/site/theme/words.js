// words.js - splits text into words, and finds the words of the manual that a reader means by a query.
"use strict";
/* exported wordsOf, Vocabulary */

const STOP_WORDS = new Set(("a an and are as at be by can do does for from how i if in is it me my of on or should " +
  "that the this to versus what when which why with you your").split(" "));
const SUFFIX = /(?<=\w{3})(ability|able|ation|ment|ence|ency|ent|ance|ion|ity|ing|ate|ated|ating|ed|er|ery|ered|ering|ly|al)$/;
const RELATED = 0.6; // The weight of another form of a word, such as "replace" for "replacing".
const PART_CHARS_MIN = 4;

function singular(word) {
  return word.replace(/(?<=\w\w)ies$/, "y").replace(/(?<=ss|sh|tch|x)es$/, "").replace(/(?<=\w\w[^su])s$/, "");
}

function stem(word) {
  return word.replace(SUFFIX, "").replace(/(?<=\w{3})[eiy]$/, "").replace(/(\w)\1$/, "$1");
}

// Any punctuation separates words, so "compare-and-set" equals "compare and set".
function wordsOf(text) {
  return (text.toLowerCase().replace(/['’]s\b/g, "").match(/[a-z\d]+/g) ?? [])
    .filter((word) => !STOP_WORDS.has(word)).map(singular);
}

class Vocabulary {
  constructor(words) {
    this.stems = new Map([...new Set(words)].map((word) => [word, stem(word)]));
  }

  // Returns a map from each word that matches to its weight. A word that the manual lacks may be incomplete.
  formsOf(word) {
    const wanted = stem(word), isKnown = this.stems.has(word);
    const forms = new Map();
    for (const [other, otherStem] of this.stems) {
      if (other === word) forms.set(other, 1);
      else if (otherStem === wanted || (!isKnown && other.startsWith(word))) forms.set(other, RELATED);
    }
    return forms;
  }

  // Splits "deadletter", if the manual has only "dead" and "letter".
  partsOf(word) {
    if (this.formsOf(word).size > 0) return [word];
    for (let at = PART_CHARS_MIN; at <= word.length - PART_CHARS_MIN; at++) {
      const parts = [word.slice(0, at), word.slice(at)];
      if (parts.every((part) => this.stems.has(part))) return parts;
    }
    return [word];
  }

  // Returns each word of a query with its forms. Both words of "fail over" also match "failover".
  parse(query) {
    const words = wordsOf(query).flatMap((word) => this.partsOf(word));
    return words.map((word, i) => {
      const forms = this.formsOf(word);
      for (const compound of [words.slice(Math.max(i - 1, 0), i + 1).join(""), words.slice(i, i + 2).join("")]) {
        if (this.stems.has(compound)) forms.set(compound, 1);
      }
      return { word, forms };
    });
  }
}
