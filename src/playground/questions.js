// The form in which the user answers the open assumptions of a run.
import { element, option, prose } from "./dom.js";

/** The most keys of one question that get a field. An estimate of what anyone fills in by hand. */
const MAX_FIELDS = 50;
const OTHER = "other";

const dotted = (path) => path.map((key) => (/^[\w-]+$/.test(key) ? key : JSON.stringify(key))).join(".");

export class Questions {
  #fields = [];

  /** `onChange` is called when the user changes an answer. */
  constructor(outcome, onChange) {
    const open = new Set(outcome.gaps.map(({ id }) => id));
    const asked = outcome.assumptions.filter(({ id, consequence }) => consequence && open.has(`assumed:${id}`));
    const topics = [...Map.groupBy(asked, ({ id }) => id).values()];
    this.nodes = topics.flatMap((entries) => this.#question(entries, onChange));
  }

  /** The answers that the user has given, each with that value as its only choice. */
  get chosen() {
    const all = this.#fields.map(({ answer, value }) => ({ ...answer, choices: [value()] }));
    return all.filter(({ choices: [value] }) => value !== "");
  }

  #question(entries, onChange) {
    const fields = [];
    for (const answer of entries.flatMap(({ answers }) => answers)) {
      const name = dotted([...answer.table, ...answer.key]);
      const isNew = this.#fields.every((field) => field.name !== name);
      if (isNew && fields.length < MAX_FIELDS) fields.push(this.#field(name, answer, onChange));
    }
    const [{ question, help }] = entries;
    const heading = [element("legend", {}, question), element("p", { className: "soft" }, ...prose(help))];
    return fields.length > 0 ? [element("fieldset", {}, ...heading, ...fields)] : [];
  }

  #field(name, answer, onChange) {
    const label = `${answer.table.at(-1)}: ${dotted(answer.key)}`;
    const choices = [option("", "I do not know"), ...answer.choices.map((choice) => option(choice))];
    const select = element("select", {}, ...choices, option(OTHER, "Another value"));
    const input = element("input", { hidden: true, ariaLabel: `Value of ${label}`, placeholder: answer.choices[0], oninput: onChange });
    select.onchange = () => {
      input.hidden = select.value !== OTHER;
      onChange();
    };
    this.#fields.push({ name, answer, value: () => (select.value === OTHER ? input.value.trim() : select.value) });
    return element("p", { className: "field" }, element("label", {}, element("code", {}, label), " ", select), input);
  }
}
