//! Tests that the field paths in the sources of all crates exist in the built-in types.
//!
//! `Value::text_at` and its relatives read a mistyped field as an absent one. The scan does not know the type of the
//! value, so it accepts a path that any type has.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use regex::Regex;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::{Path, PathBuf};

/// Starts of the paths of files, below `crates/`, that read documents without a type in the catalog.
const OTHER_FORMATS: &[&str] = &[
    // Tokens, keys and discovery documents of JWT and OpenID Connect.
    "server/auth/src/authentication/jwt/",
    "server/auth/src/authentication/oidc/",
    // OpenAPI documents.
    "registry/resources/src/aggregation/openapi",
    "model/schema/src/openapi/",
    // Kubeconfig files and the output of credential plugins.
    "net/transport/src/kubeconfig/",
    // The configuration of kubeadm.
    "cli/tools/src/setup/init/kubeadm.rs",
    "cli/tools/src/setup/install/plan/static_pods.rs",
    // Aggregated discovery, and reports of `pintle trace`.
    "cli/tools/src/discovery.rs",
    "cli/tools/src/trace/",
    // The workloads of tests, which read their own custom resources and annotations.
    "dev/guarantees/",
    "dev/soak/",
    // These read no Kubernetes objects.
    "cli/tools/src/ctl/loaded_certs.rs",
    "model/cel/",
    "storage/raftstore/",
    "storage/storage/",
    "dev/xtask/",
];

/// Paths that no type has, in files that also read Kubernetes objects.
const OTHER_NAMES: &[&str] = &[
    // Claims of service account tokens.
    "kubernetes.io",
    "node",
    "pod",
    "serviceaccount",
    // An operation of a JSON patch.
    "op",
    // Continue tokens.
    "rv",
    "v",
    // The configuration of ImagePolicyWebhook.
    "defaultAllow",
    // Kubeconfig files.
    "client-certificate",
    "client-certificate-data",
    // An HTTP header.
    "audit-id",
    // Paths of URLs.
    "/metrics",
    "/version",
    // The annotation `preferAvoidPods` of nodes, and the Go names in its errors.
    "preferAvoidPods",
    "podSignature.podController",
    "AvoidPods",
    "PodSignature",
    "PodSignature.PodController.Controller",
];

/// A function that takes a path. Those whose names end in `_at` count anyway.
const FUNCTION: &str = r#"fn (\w+)[^{;]*[ (](?:path|from|root): &\[&str\]"#;
/// A closure that takes a path.
const CLOSURE: &str = r#"let (?:mut )?(\w+) = \|[^|]*path: &\[&str\]"#;
/// `&["spec", name]`
const SLICE: &str = r#"&\[([^\[\]"]*"[^\[\]]*)\]"#;
/// `pod["spec"]["nodeName"]`
const INDEXES: &str = r#"[\w)\]?]\["([^"]*(?:"\]\["[^"]*)*)"\]"#;
/// `.get("spec.selector")`
const METHOD: &str = r#"\.(?:get|get_mut|try_get|sibling|entry|remove|contains_key)\("([^"]*)"\)"#;

#[test]
fn every_field_path_in_the_sources_exists() {
    let crates = pintle_skip::repository().join("crates");
    let mut names = Vec::new();
    let mut sources = Vec::new();
    for file in files(&crates) {
        let name = file.strip_prefix(&crates).unwrap().to_str().unwrap().to_owned();
        let is_test = name.contains("/tests/") || name.ends_with("tests.rs") || name.ends_with("/testing.rs");
        if name.contains("/src/") && name.ends_with(".rs") && !is_test {
            let source = fs::read_to_string(&file).unwrap();
            sources.push(source.split("mod tests {").next().unwrap().to_owned());
            names.push(name);
        }
    }

    let scanner = Scanner::new(&sources);
    let types = Types::read();
    let mut count = 0;
    let mut unknown = BTreeSet::new();
    for (name, source) in names.iter().zip(&sources) {
        if OTHER_FORMATS.iter().any(|start| name.starts_with(start)) {
            continue;
        }

        let paths = scanner.paths(source);
        count += paths.len();
        unknown.extend(types.unknown(&paths).iter().map(|path| format!("crates/{name}: {path}")));
    }

    assert!(count > 3_000, "the scan found only {count} paths; were the accessors renamed?");
    assert!(
        unknown.is_empty(),
        "no type has these fields; fix them, or list them in {}: {unknown:#?}",
        file!()
    );
}

#[test]
fn mistyped_fields_are_found() {
    let source = r#"
        fn is_set(object: &Value, path: &[&str]) -> bool {}
        let text = |path: &[&str]| pod.text_at(path);

        pod.text_at(&["spec", "nodeName"]); pod.at(&["metadata", "labels", key]); field.not_supported(&["Always"]);
        pod.text_at(&["spec", "nodeNme"]);
        is_set(first(pods), &["status", "nodeNam"]);
        text(&["metadata", "lables", key]);
        gated(Gate::A, &["containers|initContainers.*.env", "containers|initContainer.*.env"]);
        pod["spec"]["replica"];
        field.get("spec.selecter");
    "#;

    let paths = Scanner::new(&[source.to_owned()]).paths(source);

    let expected = [
        "spec.nodeNme",
        "status.nodeNam",
        "metadata.lables.*",
        "containers|initContainer.*.env",
        "spec.replica",
        "spec.selecter",
    ];
    assert_eq!(Types::read().unknown(&paths), expected);
}

/// Finds the literal field paths in Rust code.
struct Scanner {
    /// Names of the functions that take a path.
    functions: BTreeSet<String>,
    closure: Regex,
    slice: Regex,
    indexes: Regex,
    method: Regex,
}

impl Scanner {
    fn new(sources: &[String]) -> Scanner {
        let [function, closure, slice, indexes, method] =
            [FUNCTION, CLOSURE, SLICE, INDEXES, METHOD].map(|pattern| Regex::new(pattern).unwrap());
        let functions =
            sources.iter().flat_map(|source| groups(&function, source)).map(str::to_owned).collect();
        Scanner { functions, closure, slice, indexes, method }
    }

    /// The steps of each path. A step that is not a literal is `*`.
    fn paths<'a>(&self, source: &'a str) -> Vec<Vec<&'a str>> {
        let closures = groups(&self.closure, source);
        let takes_path = |name: &str| {
            name == "at" || name.ends_with("_at") || self.functions.contains(name) || closures.contains(&name)
        };

        let mut paths: Vec<Vec<&'a str>> = Vec::new();
        for captures in self.slice.captures_iter(source) {
            let items = captures.get(1).unwrap();
            let steps = items.as_str().split(',').map(str::trim).filter(|item| !item.is_empty()).map(step);
            match callee(&source[..items.start()]) {
                // These take lists of paths in the syntax of `strategy/gated_fields.rs`.
                "gated" | "kept_by" => paths.extend(steps.map(gated_steps)),
                name if takes_path(name) => paths.push(steps.collect()),
                _ => {}
            }
        }

        for keys in groups(&self.indexes, source) {
            paths.push(keys.split(r#""][""#).collect());
        }
        for path in groups(&self.method, source) {
            paths.push(path.split('.').collect());
        }
        paths
    }
}

/// The first group of each match.
fn groups<'a>(regex: &Regex, source: &'a str) -> Vec<&'a str> {
    regex.captures_iter(source).map(|captures| captures.get(1).unwrap().as_str()).collect()
}

/// The text of a string literal, or `*` for any other expression.
fn step(expression: &str) -> &str {
    expression.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or("*")
}

/// The steps of a gated path. Its literal may continue on the next line.
fn gated_steps(path: &str) -> Vec<&str> {
    path.split('.').map(|name| name.trim_start_matches(['\\', '\n', ' '])).collect()
}

/// Name of the function in whose arguments `code` ends; empty if the statement has no open call.
fn callee(code: &str) -> &str {
    let mut depth = 0;
    for (index, character) in code.char_indices().rev() {
        match character {
            ';' => break,
            ')' => depth += 1,
            '(' if depth > 0 => depth -= 1,
            '(' => return code[..index].rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap(),
            _ => {}
        }
    }
    ""
}

/// Names and types of the fields of each struct, with all its versions as one. They come from the data files, because
/// `Catalog` does not list the types of configuration files and removed versions.
struct Types(HashMap<String, BTreeSet<(String, String)>>);

impl Types {
    fn read() -> Types {
        let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data");
        let mut facts = files(&data.join("types"));
        facts.extend(
            ["configuration.facts", "removed/fields.facts", "removed/types.facts"]
                .map(|name| data.join(name)),
        );
        let text: String = facts.iter().map(|file| fs::read_to_string(file).unwrap()).collect();

        let mut structs: HashMap<String, BTreeSet<(String, String)>> = HashMap::new();
        let mut current = "";
        for line in text.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            match words[..] {
                ["amend" | "struct", name, ..] => current = name,
                ["", "", "inline" | "printed", ..] => {}
                ["", "", name, ty, ..] => {
                    structs.entry(current.to_owned()).or_default().insert((name.to_owned(), ty.to_owned()));
                }
                _ => {}
            }
        }
        Types(structs)
    }

    /// The paths that no struct has, without [`OTHER_NAMES`].
    fn unknown(&self, paths: &[Vec<&str>]) -> Vec<String> {
        let unknown = paths.iter().filter(|path| !self.0.keys().any(|name| self.has(name, path)));
        unknown.map(|path| path.join(".")).filter(|path| !OTHER_NAMES.contains(&path.as_str())).collect()
    }

    /// Whether `path` leads through the fields of `ty`, which is in the syntax of the data files.
    fn has(&self, ty: &str, path: &[&str]) -> bool {
        let Some((step, rest)) = path.split_first() else { return true };
        if let Some(value) = ty.strip_prefix("map:") {
            return self.has(value, rest);
        }
        if let Some(item) = ty.strip_prefix("[]") {
            return *step == "*" && self.has(item, rest);
        }
        if step.ends_with('?') && self.has(ty, rest) {
            return true;
        }

        let struct_name = if ty.starts_with("schema-or") {
            "JSONSchemaProps"
        } else {
            ty.rsplit(['@', '.']).next().unwrap()
        };
        let Some(fields) = self.0.get(struct_name) else { return false };
        step.trim_end_matches('?').split('|').all(|wanted| {
            fields.iter().any(|(name, ty)| (wanted == "*" || name == wanted) && self.has(ty, rest))
        })
    }
}

/// All files below `directory`.
fn files(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}
