// Runs in the browser, on the search page: lists the passages that match the search box.
const { MiniSearch, passages } = globalThis;
const mostResults = 30;
const excerptLength = 220;

const index = new MiniSearch({ fields: ["title", "text"], storeFields: ["title", "text", "weight"] });
index.addAll(passages);

const box = document.querySelector("input[name=q]");
box.value = new URLSearchParams(location.search).get("q") ?? "";
box.addEventListener("input", () => {
  history.replaceState(null, "", `?${new URLSearchParams({ q: box.value })}`); // so that Back returns to these results
  show(box.value.trim());
});
box.focus();
show(box.value.trim());

/** @param {string} query */
function show(query) {
  const found = search(query);
  document.querySelector("#summary").textContent = summaryOf(query, found.length);
  document.querySelector("#results").replaceChildren(...found.slice(0, mostResults).map((one) => itemOf(one, query)));
}

/**
 * The passages that have all words of the query, best first. Typos are allowed only if nothing matches without them.
 *
 * @param {string} query
 */
function search(query) {
  // The index splits keys, flags and error codes into words, so passages that have the query verbatim get a bonus.
  const bonus = (text) => (text.toLowerCase().includes(query.toLowerCase()) ? 3 : 1);
  const options = {
    combineWith: "AND",
    prefix: true,
    boost: { title: 3 },
    boostDocument: (_id, _term, { title, text, weight }) => weight * bonus(`${title} ${text}`),
  };
  const exact = index.search(query, options);
  return exact.length > 0 ? exact : index.search(query, { ...options, fuzzy: 0.25 });
}

/**
 * @param {string} query
 * @param {number} count
 */
function summaryOf(query, count) {
  if (query === "") return "Type a topic, a command, a key of the cluster file or an error code in the search box.";
  if (count === 0) return `No results for “${query}”.`;
  if (count > mostResults) return `The best ${mostResults} of ${count} results for “${query}”.`;
  return `${count} ${count === 1 ? "result" : "results"} for “${query}”.`;
}

/**
 * A link to a passage, and an excerpt in which the matches are marked.
 *
 * @param {{ id: string, title: string, text: string, terms: string[] }} result
 * @param {string} query
 */
function itemOf({ id, title, text, terms }, query) {
  const wanted = text.toLowerCase().includes(query.toLowerCase()) ? [query] : terms;
  const match = new RegExp(`(${wanted.map((term) => term.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")).join("|")})`, "i");
  const start = text.lastIndexOf(" ", text.search(match) - excerptLength / 3) + 1;
  const end = text.indexOf(" ", start + excerptLength);
  const excerpt = `${start > 0 ? "… " : ""}${end < 0 ? text.slice(start) : `${text.slice(start, end)} …`}`;
  const parts = excerpt.split(match).map((part, number) => (number % 2 === 1 ? element("mark", part) : part));
  return element("li", Object.assign(element("a", title), { href: id }), element("p", ...parts));
}

/**
 * @param {string} tag
 * @param {...(string | Node)} children
 */
function element(tag, ...children) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}
