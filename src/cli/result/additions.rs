//! Fits answers (the lines that state assumed values) into a facts file that may already have some of their tables.

use toml_edit::{DocumentMut, Item};

use crate::base::DynSort;
use crate::sim::result::answers::{self, Answer, Listing, dotted};

/// The key of a strategy's name, where the strategy is a table.
const NAME: &str = "name";

pub(in crate::cli) struct Additions {
    document: DocumentMut,
    /// The answers for tables that the file has, with those that come last in the file first.
    keys: Vec<Answer>,
    /// The answers whose tables can be appended to the file.
    tables: Vec<Answer>,
}

impl Additions {
    /// `text` is that of the facts file.
    pub(in crate::cli) fn new<'a>(text: &str, answers: impl Iterator<Item = &'a Answer>) -> Additions {
        let document: DocumentMut = text.parse().unwrap_or_default();
        let mut additions = Additions { document, keys: Vec::new(), tables: Vec::new() };
        let answers = answers::distinct(answers);
        for answer in &answers {
            let mut answer = (*answer).clone();
            let is_parent =
                |other: &&Answer| other.table == answer.table && other.key.len() > 1 && other.key[..1] == answer.key;
            if answers.iter().any(is_parent) {
                answer.key.push(NAME.to_owned());
            }
            additions.place(answer);
        }
        let mut keys = std::mem::take(&mut additions.keys);
        let position = |answer: &Answer| additions.find(&answer.table)?.as_table()?.position();
        keys.dyn_sort_by_key(|answer| (std::cmp::Reverse(position(answer)), answer.table.clone()));
        Additions { keys, ..additions }
    }

    fn find(&self, path: &[String]) -> Option<&Item> {
        path.iter().try_fold(self.document.as_item(), |item, key| item.get(key))
    }

    /// Moves the answer to the deepest table on its path that the file has.
    fn place(&mut self, answer: Answer) {
        let path = [answer.table.clone(), answer.key.clone()].concat();
        let is_table = |item: &Item| item.is_inline_table() || item.as_table().is_some_and(|table| !table.is_dotted());
        let depth = (answer.table.len()..path.len()).rfind(|depth| self.find(&path[..*depth]).is_some_and(is_table));
        let (table, key) = path.split_at(depth.unwrap_or(answer.table.len()));
        let lacks_header = |item: &Item| item.as_table().is_some_and(|table| table.is_implicit() && !table.is_dotted());
        let is_new = self.find(table).is_none_or(lacks_header);
        // A strategy that is only a name cannot take a setting.
        let name_path = &path[..=table.len()];
        if let Some(name) = self.find(name_path).and_then(Item::as_str).filter(|_| key.len() > 1) {
            let help = "In place of the line with only the name:";
            let key = vec![key[0].clone(), NAME.to_owned()];
            let renamed = Answer { table: table.to_vec(), key, choices: vec![format!("\"{name}\"")], help };
            self.keys.extend((!self.keys.contains(&renamed)).then_some(renamed));
        }
        let placed = Answer { table: table.to_vec(), key: key.to_vec(), ..answer };
        if is_new { &mut self.tables } else { &mut self.keys }.push(placed);
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.tables.is_empty()
    }

    /// The name of the table, if all answers go into one that the file has.
    pub(super) fn only_table(&self) -> Option<String> {
        let table = &self.keys.first()?.table;
        let is_only = self.tables.is_empty() && self.keys.iter().all(|answer| answer.table == *table);
        is_only.then(|| dotted(table))
    }

    /// What the user must add. A comment names a table that the file has, because a second header is an error.
    pub(super) fn lines(&self, mut listing: Listing) -> Vec<String> {
        for table in self.keys.chunk_by(|one, next| one.table == next.table) {
            listing.lines.extend(self.only_table().is_none().then(|| format!("# in [{}]:", dotted(&table[0].table))));
            table.iter().for_each(|answer| listing.add_key(answer));
        }
        listing.add_tables(self.tables.iter());
        listing.lines
    }

    /// The text of the file with the first choice of each answer.
    #[cfg(any(feature = "playground", test))]
    pub(in crate::cli) fn merged(mut self) -> String {
        for answer in self.keys.iter().chain(&self.tables) {
            let mut item = self.document.as_item_mut();
            for (depth, key) in answer.table.iter().chain(&answer.key).enumerate() {
                if !item.is_table_like() {
                    let mut table = toml_edit::Table::new();
                    table.set_implicit(true);
                    table.set_dotted(depth > answer.table.len());
                    *item = Item::Table(table);
                }
                item = &mut item[key];
            }
            *item = answer.choices.first().map(|value| to_item(value)).unwrap_or_default();
        }
        self.document.to_string()
    }
}

/// What is no TOML, such as `20s`, is a string.
#[cfg(any(feature = "playground", test))]
fn to_item(value: &str) -> Item {
    value.parse().unwrap_or_else(|_| toml_edit::value(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Collect;

    fn answer(table: &[&str], key: &[&str], value: &str) -> Answer {
        let owned = |path: &[&str]| path.iter().map(|key| (*key).to_owned()).collect_vec();
        Answer { table: owned(table), key: owned(key), choices: vec![value.to_owned()], help: "" }
    }

    #[test]
    fn only_the_keys_are_asked_for_a_table_that_the_file_has() {
        let answers = [answer(&["workload", "*"], &["latency"], "\"20ms\"")];
        assert_eq!(
            Additions::new("", answers.iter()).lines(Listing::default()),
            ["[workload.\"*\"]", "# latency = \"20ms\""]
        );
        let additions = Additions::new("[workload.'*']\nrps = 1\n", answers.iter());
        assert_eq!(additions.lines(Listing::default()), ["# latency = \"20ms\""]);
        assert_eq!(additions.only_table().as_deref(), Some("workload.\"*\""));
    }

    #[test]
    fn a_setting_joins_a_strategy_in_any_spelling() {
        let answers =
            [answer(&["cluster"], &["strategy"], "\"kops\""), answer(&["cluster"], &["strategy", "force"], "true")];
        for (text, answers) in [
            ("", &answers[..]),
            ("[cluster.version]\nfrom = '1.34'", &answers[..]),
            ("[cluster]\nstrategy = 'kops'", &answers[1..]),
            ("[cluster]\nstrategy.name = 'kops'", &answers[1..]),
            ("[cluster]\nstrategy = { name = 'kops' }", &answers[1..]),
            ("[cluster.strategy]\nname = 'kops'", &answers[1..]),
            ("cluster.strategy.name = 'kops'", &answers[1..]),
        ] {
            let merged: DocumentMut = Additions::new(text, answers.iter()).merged().parse().unwrap();
            let strategy = &merged["cluster"]["strategy"];
            assert_eq!((strategy["name"].as_str(), strategy["force"].as_bool()), (Some("kops"), Some(true)), "{text}");
        }
    }
}
