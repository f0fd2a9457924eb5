//! Writes descriptions as one text without duplicates, and an index of definitions and fields with positions in it
//! (`NAME START LENGTH`; fields are indented).

use k8s_openapi::schemars::Schema;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write;
use std::path::Path;
use std::{fs, io};

/// Texts without duplicates.
#[derive(Default)]
struct TextPool {
    text: String,
    places: HashMap<String, usize>,
}

/// Descriptions of a definition and of its fields.
#[derive(Default)]
struct Documented {
    itself: String,
    fields: BTreeMap<String, String>,
}

/// Writes `descriptions.text` and `descriptions.index` to the directory `out`: the published descriptions,
/// and our own (lines `DEFINITION FIELD TEXT`) for fields without one.
pub(crate) fn write(published: &BTreeMap<String, Schema>, own: &Path, out: &Path) -> io::Result<()> {
    let mut definitions: BTreeMap<String, Documented> =
        published.iter().map(|(name, schema)| (name.clone(), of_schema(schema))).collect();
    for line in fs::read_to_string(own)?.lines() {
        let mut words = line.splitn(3, ' ');
        if let (Some(definition), Some(field), Some(words)) = (words.next(), words.next(), words.next()) {
            let definition = definitions.entry(definition.to_owned()).or_default();
            definition.fields.insert(field.to_owned(), words.to_owned());
        }
    }
    let mut pool = TextPool::default();
    let mut index = String::new();
    for (name, documented) in &definitions {
        pool.point(&mut index, "", name, &documented.itself);
        documented.fields.iter().for_each(|(field, words)| pool.point(&mut index, " ", field, words));
    }
    fs::write(out.join("descriptions.text"), &pool.text)?;
    fs::write(out.join("descriptions.index"), index)
}

fn of_schema(schema: &Schema) -> Documented {
    let text = |description: Option<&str>| description.unwrap_or_default().trim().to_owned();
    let properties = schema.get("properties").and_then(|properties| properties.as_object());
    let fields = properties.into_iter().flatten();
    Documented {
        itself: text(schema.get("description").and_then(|words| words.as_str())),
        fields: fields
            .map(|(name, field)| {
                (name.clone(), text(field.get("description").and_then(|words| words.as_str())))
            })
            .collect(),
    }
}

impl TextPool {
    fn point(&mut self, index: &mut String, indent: &str, name: &str, words: &str) {
        let start = *self.places.entry(words.to_owned()).or_insert_with(|| {
            let start = self.text.len();
            self.text.push_str(words);
            start
        });
        let _ = writeln!(index, "{indent}{name} {start} {}", words.len());
    }
}
