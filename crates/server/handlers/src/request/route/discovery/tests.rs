//! Compares the discovery documents of the built-in resources with those of kube-apiserver, except
//! for addresses.

use super::{aggregated, legacy};
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_resources::ServedResources;
use std::time::SystemTime;

#[test]
fn discovery_documents_match_the_recorded_ones() {
    let recorded = parse(include_bytes!("recorded.json")).unwrap();
    let served =
        ServedResources::new(&RuntimeConfig::default(), FeatureGates::default(), SystemTime::UNIX_EPOCH);

    let mut compared = 0;
    let mut problems = Vec::new();
    for (name, wanted) in recorded.as_map().unwrap().iter() {
        match build(&served, name).map(without_address) {
            None => problems.push(format!("{name}: not served")),
            Some(made) => differences(wanted, &made, name, &mut problems),
        }
        compared += 1;
    }

    assert!(problems.is_empty(), "{} differences\n{}", problems.len(), problems.join("\n"));
    assert!(compared > 20, "only {compared} documents compared");
}

/// Builds the document of a name in `recorded.json`.
fn build(served: &ServedResources, name: &str) -> Option<Value> {
    let api_services = pintle_resources::ApiServices::default();
    let listed = super::listed_groups(served, &api_services, &[]);
    let parts: Vec<&str> = name.split("__").collect();

    Some(match parts[..] {
        ["aggregated_api"] => aggregated::document(&listed, true, "v2"),
        ["aggregated_apis"] => aggregated::document(&listed, false, "v2"),
        ["legacy_api"] => legacy::core(served, "127.0.0.1:6443"),
        ["legacy_apis"] => legacy::groups(&listed),
        ["api", version] => legacy::resources("", served.group("")?.version(version)?),
        ["apis", group, version] => legacy::resources(group, served.group(group)?.version(version)?),
        _ => return None,
    })
}

fn without_address(mut document: Value) -> Value {
    document.take_at(&["serverAddressByClientCIDRs"]);
    document
}

fn differences(wanted: &Value, made: &Value, path: &str, found: &mut Vec<String>) {
    match (wanted, made) {
        (Value::Map(wanted), Value::Map(made)) => {
            for (key, value) in wanted.iter() {
                let path = format!("{path}.{key}");
                match made.get(key) {
                    Some(have) => differences(value, have, &path, found),
                    None => found.push(format!("{path} is missing")),
                }
            }
            let unexpected = made.keys().filter(|key| !wanted.contains_key(key));
            found.extend(unexpected.map(|key| format!("{path}.{key} is unexpected")));
        }
        (Value::List(wanted), Value::List(made)) if wanted.len() == made.len() => {
            for (at, (wanted, made)) in wanted.iter().zip(made.iter()).enumerate() {
                differences(wanted, made, &format!("{path}[{at}]"), found);
            }
        }
        (wanted, made) if wanted == made => {}
        (wanted, made) => found.push(format!("{path}: want {wanted:?}, got {made:?}")),
    }
}
