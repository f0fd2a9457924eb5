//! Changes of `encryption.yaml`, the keys for Secrets. No error quotes the file.

use pintle_meta::Value;
use pintle_schema::yaml;

const HEADING: &str = "# Keep each key for as long as a backup needs it.\n";
/// Begins the file of a machine that waits for the others.
const STAGED_HEADING: &str =
    "# `pintle install` replaces this file when all API servers can read the new key.\n";

/// The file of a new cluster.
pub(super) fn first(secret: &str) -> String {
    format!(
        "{HEADING}\
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox:
      keys:
      - name: key1
        secret: {secret}
  - identity: {{}}
"
    )
}

/// The file with a further key, which encrypts in place of each key that has done so.
pub(super) fn rotated(text: &str, lowest_number: u64, secret: &str) -> Result<String, &'static str> {
    let name = (lowest_number..).map(|number| format!("key{number}")).find(|name| !text.contains(name));
    let key = Value::from([("name", name.expect("the text is finite").into()), ("secret", secret.into())]);
    let provider = Value::from([("secretbox", Value::from([("keys", Value::from_iter([key]))]))]);

    let (file, mut rules) = parse(text)?;
    let has_local_key = |first: &Value| first.get("identity").is_none() && first.get("kms").is_none();
    let mut rotating =
        rules.iter_mut().filter(|rule| rule.providers.first().is_some_and(has_local_key)).peekable();
    if rotating.peek().is_none() {
        return Err("encrypts with no key of its own");
    }

    rotating.for_each(|rule| rule.providers.insert(0, provider.clone()));
    Ok(emit(HEADING, file, rules))
}

/// The file with which a server still writes as with `present`, but can read what `wanted` writes. `None` if `present` can.
pub(super) fn staged(present: &str, wanted: &str) -> Result<Option<String>, &'static str> {
    let (file, before) = parse(present)?;
    let mut rules = before.clone();

    for Rule { resources, providers } in parse(wanted)?.1 {
        let Some(writer) = providers.into_iter().next() else { continue };
        let position = rules.iter().position(|rule| rule.resources == resources).unwrap_or_else(|| {
            rules.push(Rule { resources, providers: vec![Value::from([("identity", Value::map())])] });
            rules.len() - 1
        });
        if !rules[position].providers.contains(&writer) {
            rules[position].providers.push(writer);
        }
    }

    // A machine that has waited in vain must wait again.
    if rules == before && !is_staged(present) {
        return Ok(None);
    }
    Ok(Some(emit(STAGED_HEADING, file, rules)))
}

pub(super) fn is_staged(text: &str) -> bool {
    text.starts_with(STAGED_HEADING)
}

/// An item of the file's `resources`. The first provider encrypts, and all decrypt.
#[derive(Clone, PartialEq)]
struct Rule {
    resources: Value,
    providers: Vec<Value>,
}

/// The whole file, and its rules.
fn parse(text: &str) -> Result<(Value, Vec<Rule>), &'static str> {
    const INVALID: &str = "is no EncryptionConfiguration";
    let file = yaml::first_document(text.as_bytes()).map_err(|_| INVALID)?.parsed.value;

    let rule = |item: &Value| Rule {
        resources: item["resources"].clone(),
        providers: item.items_at(&["providers"]).to_vec(),
    };
    let rules = file["resources"].as_list().ok_or(INVALID)?.iter().map(rule).collect();
    Ok((file, rules))
}

fn emit(heading: &str, mut file: Value, rules: Vec<Rule>) -> String {
    let item = |rule: Rule| {
        Value::from([("resources", rule.resources), ("providers", Value::from_iter(rule.providers))])
    };
    *file.entry_at(&["resources"]).expect("`parse` has seen this field") =
        rules.into_iter().map(item).collect();
    format!("{heading}{}", String::from_utf8_lossy(&yaml::emit(&file)))
}
