// Queries the head, which filters and sorts its own lists. Status records (the notes on a board) are opaque to the head, so they are cached
// here, and only their changes are fetched.
export const ask = async (path, options) => {
  const answer = await fetch(path, { cache: "no-store", ...options }); // With caching, windows that send the same request would block each other.
  const text = await answer.text();
  if (answer.ok) return answer.headers.get("Content-Type").startsWith("application/json") ? JSON.parse(text) : text;
  throw new Error(text.startsWith("{") ? JSON.parse(text).error : text);
};

const boards = new Map();

// Any user's program can post a note, so a note that `toRow` cannot read must not hide the others. Its key is added to `skipped`.
export const readNotes = (notes, toRow, skipped) =>
  notes.flatMap((note) => {
    try {
      return [toRow(note)];
    } catch (error) {
      console.warn(`skipping the malformed note ${note.key}: ${error}`);
      skipped.push(note.key);
      return [];
    }
  });

export const board = async (name, toRow = (note) => note, skipped = []) => {
  if (boards.size > 8) boards.clear();
  const known = boards.get(name) ?? boards.set(name, { version: 0, notes: new Map() }).get(name);
  const { version, whole, notes } = await ask(`api/notes?${new URLSearchParams({ board: name, since: known.version })}`);
  if (whole) known.notes.clear();
  if (whole || version > known.version) {
    for (const [key, lives, note] of notes) known.notes.set(key, Object.assign(note ?? {}, { key, lives })); // A spread would give each object its own hidden class, which is slow to read.
    known.version = version;
  }
  return readNotes([...known.notes.values()], toRow, skipped);
};

// Selects rows as the head does. `all` has the rows for the charts, in their original order.
export const select = (rows, query) => {
  const [words, phase] = [query.get("q")?.toLowerCase(), query.get("phase")];
  const says = (row) => Object.values(row).flatMap((value) => (Array.isArray(value) ? [] : value instanceof Object ? Object.entries(value).map((pair) => pair.join("=")) : value));
  const all = rows.filter((row) => (phase ?? row.phase) === row.phase && (!words || says(row).join("\n").toLowerCase().includes(words)));
  const [, falls, key] = /^(-?)(.*)/.exec(query.get("sort") ?? "");
  const sorted = [...all];
  if (key) sorted.sort((a, b) => (a[key] === null) - (b[key] === null) || ((a[key] > b[key]) - (a[key] < b[key])) * (falls ? -1 : 1));
  const pages = Math.max(1, Math.ceil(all.length / 100));
  const page = Math.min(pages, Math.max(1, parseInt(query.get("page")) || 1));
  return { all, total: all.length, page, pages, rows: sorted.slice((page - 1) * 100, page * 100) };
};
