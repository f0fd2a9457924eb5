//! Writes descriptions as one text without duplicates, and an index of definitions and fields with positions in it
//! (`NAME START LENGTH`; fields are indented).

use k8s_openapi::schemars::Schema;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write;
use std::path::Path;
use std::{fs, io};

/// Packages that have types in a later release than the published one, each with the package that they come from.
const PROMOTED: [(&str, &str); 3] = [
    ("io.k8s.api.certificates.v1.", "io.k8s.api.certificates.v1beta1."),
    ("io.k8s.api.resource.v1.", "io.k8s.api.resource.v1beta2."),
    ("io.k8s.api.storagemigration.v1.", "io.k8s.api.storagemigration.v1beta1."),
];

/// Texts without duplicates.
#[derive(Default)]
struct TextPool {
    text: String,
    offsets: HashMap<String, usize>,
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
        published.iter().map(|(name, schema)| (name.clone(), descriptions_of(schema))).collect();
    for (name, schema) in published {
        for (stable, beta) in PROMOTED {
            if let Some(ty) = name.strip_prefix(beta) {
                definitions.entry(format!("{stable}{ty}")).or_insert_with(|| descriptions_of(schema));
            }
        }
    }

    for line in fs::read_to_string(own)?.lines() {
        let mut words = line.splitn(3, ' ');
        if let (Some(definition), Some(field), Some(text)) = (words.next(), words.next(), words.next()) {
            let definition = definitions.entry(definition.to_owned()).or_default();
            definition.fields.insert(field.to_owned(), text.to_owned());
        }
    }

    let mut pool = TextPool::default();
    let mut index = String::new();
    for (name, documented) in &definitions {
        pool.write_index_line(&mut index, "", name, &documented.itself);
        for (field, text) in &documented.fields {
            pool.write_index_line(&mut index, " ", field, text);
        }
    }

    fs::write(out.join("descriptions.text"), &pool.text)?;
    fs::write(out.join("descriptions.index"), index)
}

fn descriptions_of(schema: &Schema) -> Documented {
    let text = |description: Option<&str>| description.unwrap_or_default().trim().to_owned();
    let properties = schema.get("properties").and_then(|properties| properties.as_object());
    let fields = properties.into_iter().flatten();

    let itself = text(schema.get("description").and_then(|value| value.as_str()));
    let fields = fields.map(|(name, field)| {
        let description = field.get("description").and_then(|value| value.as_str());
        (name.clone(), text(description))
    });
    Documented { itself, fields: fields.collect() }
}

impl TextPool {
    /// Adds `text` to the pool if it is new, and its position to `index`.
    fn write_index_line(&mut self, index: &mut String, indent: &str, name: &str, text: &str) {
        let start = *self.offsets.entry(text.to_owned()).or_insert_with(|| {
            let start = self.text.len();
            self.text.push_str(text);
            start
        });
        let _ = writeln!(index, "{indent}{name} {start} {}", text.len());
    }
}
