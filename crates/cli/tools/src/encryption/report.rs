//! Output of `pintle encryption`.

use pintle_archive::{KeyUse, OldValues, OldValuesReport, Protection};
use pintle_command::terminal::{columns, printable};
use pintle_encryption::{Count, Inventory, ValueState};

pub(super) fn rewrite(inventory: &Inventory) -> String {
    format!("Rewritten values: {}\n{}\n", inventory.rewritten, lines(&inventory.write_failures))
}

pub(super) fn status(config_hash: &str, inventory: &Inventory) -> String {
    let configuration = if config_hash.is_empty() {
        "The API server has no --encryption-provider-config, and encrypts nothing.\n".to_owned()
    } else {
        format!("Configuration: {config_hash}\n")
    };

    let mut parts = vec![configuration];
    if !inventory.counts.is_empty() {
        parts.push(table(inventory));
    }
    if !inventory.read_failures.is_empty() {
        parts.push(lines(&inventory.read_failures));
    }
    parts.join("\n")
}

/// A paragraph on the old values in history. It is empty if there are none.
pub(super) fn history(report: &OldValuesReport, inventory: &Inventory) -> String {
    let mut sentences: Vec<String> = report.values.iter().map(|old| old_values(old, inventory)).collect();
    if !sentences.is_empty() {
        sentences.push(
            "Changes can be shown and undone only while the configuration can read their values.\n\
             `pintle ctl defrag --cluster --purge-history` deletes the history of the members now."
                .to_owned(),
        );
    }

    for problem in &report.problems {
        let why = printable(problem.lines().next().unwrap_or_default());
        sentences.push(format!("History was not fully checked for old keys and plain values: {why}."));
    }
    if sentences.is_empty() { String::new() } else { format!("\n{}", lines(&sentences)) }
}

fn old_values(OldValues { protection, expiry }: &OldValues, inventory: &Inventory) -> String {
    let is_stored = inventory.counts.iter().any(|count| match protection {
        Protection::Key(key) => count.key == *key,
        Protection::Plain(resource) => count.resource == *resource && count.key.provider == "identity",
    });
    let until = match expiry {
        _ if is_stored => "until they are rewritten, and then for its retention".to_owned(),
        Some(expiry) => format!("until about {expiry}"),
        None => "until its retention ends".to_owned(),
    };

    match protection {
        Protection::Key(key) => {
            format!("History has values that need {}, {until}.", printable(&key.to_string()))
        }
        Protection::Plain(resource) => {
            format!("History has plain values of {}, {until}.", printable(resource))
        }
    }
}

/// A line for each key that an archive needs, except for those that new values get.
pub(super) fn archive_warnings(needed: &[KeyUse], inventory: &Inventory) -> String {
    let mut warnings = Vec::new();
    for KeyUse { key, last } in needed {
        let is_current = |count: &Count| count.key == *key && count.state == ValueState::Current;
        if !inventory.counts.iter().any(is_current) {
            let key = printable(&key.to_string());
            warnings.push(format!(
                "warning: the archive needs {key} for values up to {}; keep that key until this warning is gone",
                last.time
            ));
        }
    }
    lines(&warnings)
}

fn lines(texts: &[String]) -> String {
    texts.iter().flat_map(|text| [text.as_str(), "\n"]).collect()
}

fn table(inventory: &Inventory) -> String {
    let mut rows = vec![["RESOURCE", "PROVIDER", "KEY", "STATE", "VALUES"].map(str::to_owned).to_vec()];
    for count in &inventory.counts {
        let key = if count.key.name.is_empty() { "<none>" } else { &count.key.name };
        let values = count.values.to_string();
        let cells: [&str; 5] =
            [&count.resource, count.key.provider.as_str(), key, count.state.as_str(), &values];
        rows.push(cells.map(str::to_owned).to_vec());
    }

    lines(&columns(&rows))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_encryption::KeyName;

    #[test]
    fn only_old_keys_of_an_archive_get_a_warning() {
        let key = |name: &str| KeyName { provider: "aescbc".to_owned(), name: name.to_owned() };
        let last = serde_json::from_str(r#"{"revision": 7, "time": 0, "sequence": 1}"#).unwrap();
        let needed = ["old", "new"].map(|name| KeyUse { key: key(name), last });
        let count =
            Count { resource: "secrets".to_owned(), key: key("new"), state: ValueState::Current, values: 1 };

        let warnings = archive_warnings(&needed, &Inventory { counts: vec![count], ..Inventory::default() });

        assert!(warnings.starts_with(r#"warning: the archive needs the aescbc key "old""#), "{warnings}");
        assert_eq!(warnings.lines().count(), 1);
    }

    #[test]
    fn status_has_a_row_for_each_key_and_the_failures() {
        let count = |provider: &str, name: &str, state, values| Count {
            resource: "secrets".to_owned(),
            key: KeyName { provider: provider.to_owned(), name: name.to_owned() },
            state,
            values,
        };
        let inventory = Inventory {
            counts: vec![
                count("aescbc", "key1", ValueState::Unreadable, 1),
                count("identity", "", ValueState::Stale, 12),
            ],
            read_failures: vec!["unable to decrypt".to_owned()],
            ..Inventory::default()
        };

        assert_eq!(
            status("sha256:ab", &inventory),
            "Configuration: sha256:ab\n\n\
             RESOURCE   PROVIDER   KEY      STATE        VALUES\n\
             secrets    aescbc     key1     unreadable   1\n\
             secrets    identity   <none>   stale        12\n\n\
             unable to decrypt\n"
        );
    }
}
