// Ranks the lessons exactly as natslab/course/lessons/search.py does, on the data that it exports, with the BM25 formula of SQLite's FTS5.
// A term is one or more stems, joined by spaces.

/** Return a function (question, limit) that returns the best documents, each with its `score` and its excerpt's `pieces`. */
function createLessonSearch({ settings, documents, ...data }, stemmer) {
  const K1 = 1.2, B = 0.75; // fixed in FTS5
  const WORD = /[\p{L}\p{N}]+/gu;
  const { weights, limits } = settings;
  const [stopWords, wholeWords] = [settings.stop_words, settings.whole_words].map(text => new Set(text.split(/\s+/)));
  const [stems, synonyms] = [new Map(data.stems), new Map(data.synonyms)];

  const splitWords = new Map();
  const splitWord = written => {
    if (!splitWords.has(written)) {
      const parts = wholeWords.has(written.toLowerCase()) ? [written] : written.replace(/([a-z])(?=[A-Z])/g, '$1 ').split(' ');
      splitWords.set(written, parts.filter(part => part.length <= limits.word_length).map(part => part.toLowerCase()).filter(word => !stopWords.has(word)));
    }
    return splitWords.get(written);
  };
  const wordsOf = text => (text.match(WORD) ?? []).flatMap(splitWord);
  const stemsOf = text => wordsOf(text).map(word => stems.get(word) ?? (word.length < 3 ? word : stemmer.stemWord(word)));
  const pad = list => ` ${list.join(' ')} `;

  const rows = documents.map(({ lines }) => {
    const columns = Object.keys(settings.columns).map(name => stemsOf(lines[name].join(' ')));
    return { texts: columns.map(pad), distinct: new Set(columns.flat()), length: columns.reduce((sum, column) => sum + column.length, 0) };
  });
  const averageLength = rows.reduce((sum, { length }) => sum + length, 0) / rows.length;
  const columnWeights = Object.values(settings.columns);

  /** Return the BM25 score of each row that has the term, times `weight`. */
  function score(term, weight = 1) {
    const [needle, parts] = [` ${term} `, term.split(' ')];
    const frequencies = new Map();
    rows.forEach(({ texts, distinct }, row) => {
      if (parts.every(part => distinct.has(part))) {
        texts.forEach((text, column) => {
          for (let at = text.indexOf(needle); at >= 0; at = text.indexOf(needle, at + 1)) {
            frequencies.set(row, (frequencies.get(row) ?? 0) + columnWeights[column]);
          }
        });
      }
    });
    const rarity = Math.log((rows.length - frequencies.size + 0.5) / (frequencies.size + 0.5));
    const idf = rarity > 0 ? rarity : 1e-6;
    return new Map([...frequencies].map(([row, f]) => [row, weight * (idf * ((f * (K1 + 1)) / (f + K1 * (1 - B + (B * rows[row].length) / averageLength))))]));
  }

  /** Return the weighted alternatives for each word, pair of words and known phrase of a question. */
  function parse(typed) {
    const question = settings.replacements.reduce((text, [pattern, by]) => text.replace(new RegExp(pattern, 'g'), by), typed.slice(0, limits.question_length));
    const list = stemsOf(question).slice(0, limits.question_words);
    const concepts = new Map(list.map(stem => [stem, [[stem, 1]]]));
    const add = (term, others, weight) => concepts.set(term, [...(concepts.get(term) ?? []), ...others.map(other => [other, weight])]);
    for (const pair of list.slice(1).map((stem, i) => `${list[i]} ${stem}`)) {
      concepts.set(pair, [[pair, weights.adjacent_words]]);
    }
    for (let start = 0; start < list.length; start++) {
      for (let end = start + 1; end <= list.length; end++) {
        const term = list.slice(start, end).join(' ');
        if (synonyms.has(term)) {
          add(term, synonyms.get(term), weights.synonym);
        }
      }
    }
    if (list.length && !score(list.at(-1)).size) {
      const prefix = wordsOf(question)[list.length - 1];
      const words = [...stems.keys()].filter(word => word.startsWith(prefix)).sort((a, b) => a.length - b.length);
      add(list.at(-1), [...new Set(words.map(word => stems.get(word)))].slice(0, limits.completions), weights.completion);
    }
    return [...concepts.values()];
  }

  /** Return the pieces of a row's excerpt, of which every second one is a matching word. */
  function makeExcerpt(row, concepts) {
    const matches = concepts.map(concept => concept.filter(([, scores]) => scores.has(row)));
    let [best, text] = [-1, ''];
    for (const [column, weight] of Object.entries(settings.excerpts)) {
      documents[row].lines[column].forEach((line, number, lines) => {
        const padded = pad(stemsOf(line));
        const value = matches.reduce((sum, terms) => sum + weight * Math.max(0, ...terms.map(([term, scores]) => (padded.includes(` ${term} `) ? scores.get(row) : 0))), 0);
        if (value > best + 1e-9) {
          [best, text] = [value, column === 'prose' ? lines.slice(number, number + 2).join(' ') : line];
        }
      });
    }
    const wanted = new Set(matches.flat().flatMap(([term]) => term.split(' ')));
    const find = () => [...text.matchAll(WORD)].filter(([written]) => splitWord(written).some(word => wanted.has(stems.get(word))));
    const [length, position] = [limits.excerpt_length, find()[0]?.index ?? 0];
    if (text.length > length && position > length >> 1) {
      text = `…${text.slice(text.lastIndexOf(' ', position - (length >> 2) - 1) + 1)}`;
    }
    if (text.length > length) {
      text = `${text.slice(0, length).replace(/ [^ ]*$/, '')}…`;
    }
    const bounds = [0, ...find().flatMap(({ 0: written, index }) => [index, index + written.length]), text.length];
    return bounds.slice(1).map((end, i) => text.slice(bounds[i], end));
  }

  return (question, limit) => {
    const concepts = parse(question).map(terms => [...new Map(terms)].map(([term, weight]) => [term, score(term, weight)]));
    const [sums, matched] = [documents.map(() => 0), documents.map(() => 0)];
    for (const concept of concepts) {
      for (const row of new Set(concept.flatMap(([, scores]) => [...scores.keys()]))) {
        sums[row] += documents[row].weight * Math.max(...concept.map(([, scores]) => scores.get(row) ?? 0));
        matched[row]++;
      }
    }
    const totals = sums.map((sum, row) => sum && sum * (matched[row] / concepts.length) ** weights.coverage);
    const rowsByFile = new Map();
    for (const row of [...totals.keys()].filter(row => totals[row] > 0).sort((a, b) => totals[b] - totals[a])) {
      rowsByFile.set(documents[row].file, [...(rowsByFile.get(documents[row].file) ?? []), row]);
    }
    return [...rowsByFile.values()]
      .map(best => [weights.best_sections.reduce((sum, weight, i) => sum + weight * (totals[best[i]] ?? 0), 0), best[0]])
      .sort(([a], [b]) => b - a)
      .slice(0, limit)
      .map(([total, row]) => ({ ...documents[row], score: total, pieces: makeExcerpt(row, concepts) }));
  };
}
