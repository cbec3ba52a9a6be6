// Applies the edits that `advise --edits` wrote to the text of the manifests, and keeps their comments.
import { LineCounter, isCollection, isScalar, parseAllDocuments, parseDocument, visit } from "yaml";

// The failsafe schema reads every scalar as a string, so that `0644` and `yes` are written back as they were.
const READ = { schema: "failsafe", uniqueKeys: false };

/** Returns the changed and the new files, or throws if the text cannot be edited safely. */
export function applyEdits(files, { changed, added }) {
  const edited = new Map();
  // From the last document to the first, so that the line numbers of the others stay valid.
  for (const { file, line, fields } of changed.toReversed()) {
    if (!files.has(file) || file.endsWith(".json")) throw new Error(`${file} is not a YAML file`);
    edited.set(file, editDocument(edited.get(file) ?? files.get(file), line, fields));
  }
  if (added.length > 0) {
    let name = "added.yaml";
    for (let number = 2; files.has(name); number += 1) name = `added-${number}.yaml`;
    edited.set(name, added.join("---\n"));
  }
  return edited;
}

function editDocument(text, line, fields) {
  const lineCounter = new LineCounter();
  const documents = parseAllDocuments(text, { ...READ, lineCounter });
  const document = documents.findLast(({ range }) => lineCounter.linePos(range[0]).line <= line);
  visit(document, {
    Alias() {
      throw new Error("an edit of a YAML anchor would also change its aliases");
    },
  });
  for (const { path, value } of fields) {
    if (value === null) document.deleteIn(path);
    else replace(document, path, parseDocument(value, READ).contents);
  }
  const [start, end] = [document.range[0], document.contents.range[2]];
  const source = text.slice(start, end);
  // The text around the document stays in place, and has its first and last comments.
  if (!source.startsWith("---")) Object.assign(document.contents.items[0].key, { commentBefore: null, spaceBefore: false });
  document.commentBefore = document.comment = null;
  const indentSeq = !/^( *)[\w.-]+:\n\1- /m.test(source);
  const flowCollectionPadding = /[[{] \S/.test(source);
  return text.slice(0, start) + document.toString({ lineWidth: 0, indentSeq, flowCollectionPadding }) + text.slice(end);
}

function replace(document, path, node) {
  const old = document.getIn(path, true);
  if (isScalar(old) || isCollection(old)) node.comment = old.comment;
  document.setIn(path, node);
}
