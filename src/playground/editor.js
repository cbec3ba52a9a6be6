// An editor with a tab for each file, which shows findings below their lines.
import { defaultKeymap, history, historyKeymap, indentWithTab } from "@codemirror/commands";
import { StreamLanguage, syntaxHighlighting } from "@codemirror/language";
import { shell } from "@codemirror/legacy-modes/mode/shell";
import { toml } from "@codemirror/legacy-modes/mode/toml";
import { yaml } from "@codemirror/legacy-modes/mode/yaml";
import { Annotation, EditorState, StateEffect, StateField } from "@codemirror/state";
import { Decoration, EditorView, WidgetType, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { arrowKeys, element, markSelected } from "./dom.js";

const LANGUAGES = new Map(Object.entries({ yaml, yml: yaml, json: yaml, toml, sh: shell }));
/** Marks a change that the page made, not the user. */
const byPage = Annotation.define();
const isEdit = (transaction) => transaction.docChanged && !transaction.annotation(byPage);
const setNotes = StateEffect.define();

/** The smallest single change that turns `old` into `content`. */
function difference(old, content) {
  const shared = Math.min(old.length, content.length);
  let from = 0;
  while (from < shared && old[from] === content[from]) from += 1;
  let kept = 0;
  while (from + kept < shared && old.at(-1 - kept) === content.at(-1 - kept)) kept += 1;
  return { from, to: old.length - kept, insert: content.slice(from, content.length - kept) };
}

/** Whether a transaction leaves nothing of the text, as pasting over all of it does. */
function replacesAll({ changes, startState }) {
  let removed = 0;
  changes.iterChangedRanges((from, to) => (removed += to - from));
  return removed === startState.doc.length;
}

class Note extends WidgetType {
  constructor(note) {
    super();
    this.note = note;
  }

  toDOM() {
    const { label, message } = this.note;
    return element("div", { className: `line-note ${label}` }, element("b", {}, label), " ", message);
  }
}

const notesField = StateField.define({
  create: () => Decoration.none,
  update(decorations, { effects, changes, newDoc }) {
    const notes = effects.find((effect) => effect.is(setNotes))?.value;
    if (!notes) return decorations.map(changes);
    const end = (note) => newDoc.line(Math.max(1, Math.min(note.line, newDoc.lines))).to;
    const widget = (note) => Decoration.widget({ widget: new Note(note), block: true, side: 1 }).range(end(note));
    const mark = (note) => Decoration.line({ class: `marked ${note.label}` }).range(newDoc.lineAt(end(note)).from);
    return Decoration.set([...notes.map(mark), ...notes.map(widget)], true);
  },
  provide: (field) => EditorView.decorations.from(field),
});

export class Editor {
  #states = new Map();
  #counts = new Map();
  #tabs = element("div", { className: "files", role: "tablist", ariaLabel: "Files" });
  #view;
  #onEdit;
  /** The name of the file that is shown. */
  current;

  /**
   * `onEdit` is called with the name of a file that the user has changed, and whether all of its text was replaced.
   * `mayEdit` is called before, and can refuse the change.
   */
  constructor(parent, onEdit, mayEdit = () => true) {
    this.#onEdit = onEdit;
    parent.prepend(this.#tabs);
    arrowKeys(this.#tabs);
    this.#view = new EditorView({
      dispatchTransactions: (transactions, view) => {
        if (!transactions.some(isEdit) || mayEdit(this.current)) view.update(transactions);
      },
    });
    this.#tabs.after(this.#view.dom);
  }

  get files() {
    return new Map([...this.#states].map(([name, state]) => [name, state.doc.toString()]));
  }

  has(name) {
    return this.#states.has(name);
  }

  /** Replaces all files, and forgets their history. */
  open(files, first = files.keys().next().value) {
    this.#states = new Map([...files].map(([name, content]) => [name, this.#state(name, content)]));
    this.#counts.clear();
    this.#view.scrollDOM.scrollTo(0, 0);
    this.show(first);
  }

  /** Sets or adds one file. The cursor stays, and the user can undo the change of a file that existed. */
  write(name, content) {
    const old = this.#states.get(name)?.doc.toString();
    if (old === undefined) {
      this.#states.set(name, this.#state(name, content));
      this.#drawTabs();
    } else if (old !== content) {
      const changes = difference(old, content);
      const effects = this.#view.hasFocus ? [] : EditorView.scrollIntoView(changes.from);
      this.#dispatch(name, { changes, effects, annotations: byPage.of(true) });
    }
  }

  /** Replaces all files, and keeps the history of those that remain. */
  update(files) {
    files.forEach((content, name) => this.write(name, content));
    this.#states = new Map([...files.keys()].map((name) => [name, this.#states.get(name)]));
    if (files.has(this.current)) this.#drawTabs();
    else this.show(files.keys().next().value);
  }

  /** At least one other file must remain. */
  remove(name) {
    this.#states.delete(name);
    this.show(name === this.current ? this.#states.keys().next().value : this.current);
  }

  show(name) {
    this.current = name;
    this.#view.setState(this.#states.get(name));
    this.#drawTabs();
  }

  reveal(name, line) {
    this.show(name);
    const { doc } = this.#view.state;
    const anchor = doc.line(Math.max(1, Math.min(line, doc.lines))).from;
    this.#view.dispatch({ selection: { anchor }, effects: EditorView.scrollIntoView(anchor, { y: "center" }) });
    this.#view.focus();
  }

  /** Replaces all notes. Each has a `file`, a `line`, a `label` and a `message`. */
  annotate(notes) {
    for (const name of this.#states.keys()) {
      const own = notes.filter((note) => note.file === name);
      this.#counts.set(name, own.length);
      this.#dispatch(name, { effects: setNotes.of(own) });
    }
    this.#drawTabs();
  }

  #dispatch(name, change) {
    if (name === this.current) this.#view.dispatch(change);
    else this.#states.set(name, this.#states.get(name).update(change).state);
  }

  #state(name, doc) {
    const language = LANGUAGES.get(name.split(".").pop());
    const extensions = [
      lineNumbers(),
      history(),
      keymap.of([...defaultKeymap, ...historyKeymap, indentWithTab]),
      language ? StreamLanguage.define(language) : [],
      syntaxHighlighting(classHighlighter),
      notesField,
      placeholder("Paste text here, or drop files."),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-label": name, tabindex: "0" }),
      // The page opens dropped files, instead of inserting their text.
      EditorView.domEventHandlers({ drop: (event) => event.dataTransfer.files.length > 0 }),
      EditorView.updateListener.of(({ state, transactions }) => {
        if (transactions.length > 0) this.#states.set(name, state);
        const edits = transactions.filter(isEdit);
        if (edits.length > 0) this.#onEdit(name, edits.some(replacesAll));
      }),
    ];
    return EditorState.create({ doc, extensions });
  }

  #drawTabs() {
    const hadFocus = this.#tabs.contains(document.activeElement);
    const tab = (name) => {
      const button = element("button", { type: "button", role: "tab", onclick: () => this.show(name) }, name);
      const count = this.#counts.get(name);
      if (count) button.append(element("span", { className: "count", title: "Findings in this file" }, String(count)));
      markSelected(button, name === this.current);
      return button;
    };
    this.#tabs.replaceChildren(...[...this.#states.keys()].map(tab));
    if (hadFocus) this.#tabs.querySelector('[aria-selected="true"]').focus();
  }
}
