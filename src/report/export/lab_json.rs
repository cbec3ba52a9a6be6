//! JSON output of the `lab` commands, with the same content as `lab_text`.

use serde_json::{Map, Value as Json, json};

use crate::lab::{CATALOG, Checked, Lab, Question, changes};

/// Lists all labs.
pub fn list() -> Json {
    CATALOG.iter().enumerate().map(|(place, lab)| lab_entry((place + 1, lab))).collect()
}

/// One lab's entry in the list.
fn lab_entry((number, lab): (usize, &Lab)) -> Json {
    json!({
        "lab": number,
        "title": lab.title,
        "chapter": lab.chapter,
        "minutes": lab.minutes,
        "text": lab.text,
        "real": lab.real,
        "may_change": lab.open,
        "questions": questions_json(lab.questions),
    })
}

fn questions_json<'a>(questions: impl IntoIterator<Item = &'a Question>) -> Json {
    questions.into_iter().map(|question| json!({ "key": question.key, "asks": question.asks })).collect()
}

/// The output of `lab start`: the lab and the file to edit.
pub fn begin(lab: (usize, &Lab), file: &str) -> Json {
    json!({ "file": file, "exercise": lab_entry(lab) })
}

/// The result of `lab check`. The fields for failure reasons that do not apply are empty.
pub fn checked((number, lab): (usize, &Lab), checked: &Checked) -> Json {
    let (mut changed, mut unanswered, mut why, mut chain): (&[String], Json, Option<&str>, &[String]) =
        (&[], json!([]), None, &[]);
    match checked {
        Checked::Passed => {}
        Checked::Changed(paths) => changed = paths,
        Checked::Unanswered(questions) => unanswered = questions_json(questions.iter().copied()),
        Checked::Fails(reason, found) => {
            why = Some(reason);
            chain = found.as_ref().map_or(&[], |found| &found.chain);
        }
    }
    json!({
        "lab": number,
        "title": lab.title,
        "passed": matches!(checked, Checked::Passed),
        "changed": changed,
        "unanswered": unanswered,
        "why": why,
        "chain": chain,
    })
}

/// A hint, with its number and the total number of hints.
pub fn hint((number, all): (usize, usize), text: &str) -> Json {
    json!({ "hint": number, "of": all, "text": text })
}

/// The solutions of these labs, each with whether it passed its check.
pub fn answers(tried: &[((usize, &Lab), bool)]) -> Json {
    let one = |((number, lab), passes): &((usize, &Lab), bool)| {
        let answers: Map<String, Json> =
            lab.questions.iter().map(|question| (question.key.to_owned(), json!(question.answer))).collect();
        json!({
            "lab": number,
            "title": lab.title,
            "passes": passes,
            "changes": changes(lab.start, lab.solution),
            "answers": answers,
            "why": lab.why,
        })
    };
    tried.iter().map(one).collect()
}
