//! Allowed dependencies between crates, compared with their manifests, and the order of modules. A new dependency
//! between crates needs an entry here, and its reason in ARCHITECTURE.md.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// Crate, and all other crates of this workspace that it may use. Crates that do not exist yet are listed too.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    // The tests of every crate may use these two.
    ("skip", &[]),
    ("testkit", &["skip"]),
    // Every crate may use it.
    ("retry", &[]),
    ("origin", &[]),
    ("meta", &[]),
    ("cel", &["meta"]),
    ("schema", &["meta", "cel"]),
    ("x509", &[]),
    ("catalog", &["meta", "cel", "schema", "x509"]),
    ("samples", &["catalog", "cel", "meta", "schema", "skip"]),
    ("wire", &[]),
    ("http2", &[]),
    ("flowcontrol", &[]),
    ("profiling", &[]),
    ("tls", &["x509"]),
    // Not for recording, which goes through the facade `metrics`.
    ("telemetry", &[]),
    ("storage", &["tls", "wire"]),
    ("raftstore", &["flowcontrol", "http2", "storage", "tls", "wire"]),
    ("fakedisk", &["raftstore"]),
    ("watchcache", &["meta", "schema", "storage"]),
    ("sources", &["meta"]),
    ("identity", &["catalog", "meta", "tls"]),
    ("config", &["catalog", "cel", "meta", "schema", "tls"]),
    ("transport", &["config", "flowcontrol", "http2", "identity", "meta", "schema", "sources", "tls"]),
    (
        "context",
        &["catalog", "flowcontrol", "identity", "meta", "schema", "storage", "telemetry", "transport"],
    ),
    ("encryption", &["catalog", "config", "meta", "schema", "sources", "storage", "transport"]),
    // `encryption` for the names of keys in stored values, `transport` and `tls` for requests to S3.
    ("archive", &["encryption", "meta", "sources", "storage", "tls", "transport"]),
    (
        "resources",
        &[
            "catalog",
            "config",
            "context",
            "identity",
            "meta",
            "schema",
            "sources",
            "storage",
            "tls",
            "transport",
            "watchcache",
        ],
    ),
    ("audit", &["catalog", "config", "context", "identity", "meta", "schema", "sources", "transport"]),
    (
        "auth",
        &[
            "catalog",
            "cel",
            "config",
            "context",
            "flowcontrol",
            "identity",
            "meta",
            "resources",
            "schema",
            "sources",
            "storage",
            "tls",
            "transport",
            "watchcache",
            "x509",
        ],
    ),
    (
        "admission",
        &[
            "auth",
            "catalog",
            "cel",
            "config",
            "context",
            "flowcontrol",
            "identity",
            "meta",
            "resources",
            "schema",
            "sources",
            "storage",
            "telemetry",
            "transport",
            "watchcache",
            "x509",
        ],
    ),
    (
        "handlers",
        &[
            "admission",
            "archive",
            "audit",
            "auth",
            "catalog",
            "cel",
            "config",
            "context",
            "encryption",
            "flowcontrol",
            "identity",
            "meta",
            "profiling",
            "resources",
            "schema",
            "sources",
            "storage",
            "telemetry",
            "transport",
            "watchcache",
        ],
    ),
    (
        "apiserver",
        &[
            "admission",
            "audit",
            "auth",
            "catalog",
            "config",
            "context",
            "encryption",
            "flowcontrol",
            "handlers",
            "identity",
            "meta",
            "resources",
            "schema",
            "sources",
            "storage",
            "telemetry",
            "tls",
            "transport",
            "watchcache",
            "x509",
        ],
    ),
    ("command", &["meta", "raftstore", "storage", "x509"]),
    // `apiserver` for the documents of `/debug` and the keys of resources, `raftstore` for backups.
    (
        "tools",
        &[
            "apiserver",
            "archive",
            "command",
            "encryption",
            "flowcontrol",
            "meta",
            "raftstore",
            "schema",
            "sources",
            "storage",
            "transport",
            "wire",
        ],
    ),
    // `meta` for formats that the command line and the API share, `schema` to read YAML.
    (
        "pintle",
        &[
            "admission",
            "apiserver",
            "archive",
            "command",
            "config",
            "flowcontrol",
            "meta",
            "origin",
            "profiling",
            "raftstore",
            "schema",
            "sources",
            "storage",
            "telemetry",
            "tools",
            "wire",
        ],
    ),
    // It also uses `pintle`, whose name has no prefix.
    ("testing", &["apiserver", "meta"]),
    // `meta` to read the tables of the published API; this crate is a development tool and never shipped.
    ("xtask", &["meta", "skip"]),
];

/// Crate, and a crate above it that only its tests may use.
const ALLOWED_IN_TESTS: &[(&str, &str)] = &[("catalog", "samples"), ("raftstore", "fakedisk")];

/// Libraries that only one crate may use.
const PRIVATE_LIBRARIES: [(&str, &str); 2] = [("sled", "raftstore"), ("openraft", "raftstore")];

struct Manifest {
    directory: String,
    table: Table,
}

impl Manifest {
    fn all() -> Vec<Manifest> {
        let crates = fs::read_dir(top().join("crates")).unwrap();
        let directories = crates.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
        directories.map(|path| Manifest::read(&path)).collect()
    }

    fn read(path: &Path) -> Manifest {
        let text = fs::read_to_string(path.join("Cargo.toml")).unwrap();
        let directory = path.file_name().unwrap().to_str().unwrap().to_owned();
        Manifest { directory, table: text.parse().unwrap() }
    }

    /// Names of dependencies in the tables `kinds`, including those for single platforms; renamed packages by their
    /// real name.
    fn dependencies(&self, kinds: &[&str]) -> BTreeSet<String> {
        let targets = self.table.get("target").and_then(Value::as_table);
        let tables = std::iter::once(&self.table)
            .chain(targets.into_iter().flat_map(Table::values).filter_map(Value::as_table));
        let named = tables.flat_map(|table| kinds.iter().filter_map(|kind| table.get(*kind)?.as_table()));
        named
            .flatten()
            .map(|(name, how)| how.get("package").and_then(Value::as_str).unwrap_or(name).to_owned())
            .collect()
    }

    fn at(&self, section: &str, key: &str) -> Option<&Value> {
        self.table.get(section)?.get(key)
    }
}

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned()
}

#[test]
fn crates_use_only_allowed_crates() {
    let dependencies: BTreeMap<_, _> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    for manifest in Manifest::all() {
        let directory = manifest.directory.as_str();
        let allowed = dependencies
            .get(directory)
            .unwrap_or_else(|| panic!("crates/{directory} has no line in ALLOWED_DEPENDENCIES"));
        for used in manifest.dependencies(&["dependencies", "build-dependencies"]) {
            let Some(used) = used.strip_prefix("pintle-") else { continue };
            assert!(
                used == "retry" || allowed.contains(&used),
                "crates/{directory} may not use crates/{used}"
            );
        }
    }
}

#[test]
fn tests_of_crates_use_only_allowed_crates() {
    let dependencies: BTreeMap<_, _> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    for manifest in Manifest::all() {
        let directory = manifest.directory.as_str();
        for used in manifest.dependencies(&["dev-dependencies"]) {
            let Some(used) = used.strip_prefix("pintle-") else { continue };
            assert!(
                ["skip", "testkit"].contains(&used)
                    || ALLOWED_IN_TESTS.contains(&(directory, used))
                    || dependencies[directory].contains(&used),
                "the tests of crates/{directory} may not use crates/{used}"
            );
        }
    }
}

#[test]
fn private_libraries_are_used_by_one_crate() {
    let kinds = ["dependencies", "build-dependencies", "dev-dependencies"];
    for manifest in Manifest::all() {
        let used = manifest.dependencies(&kinds);
        for (library, owner) in PRIVATE_LIBRARIES {
            let names_it = used.contains(library);
            assert!(
                !names_it || manifest.directory == owner,
                "crates/{} may not use {library}",
                manifest.directory
            );
        }
    }
}

#[test]
fn crates_have_the_expected_name_publish_and_lint_settings() {
    for manifest in Manifest::all() {
        let directory = manifest.directory.as_str();
        let name = if directory == "pintle" { directory.to_owned() } else { format!("pintle-{directory}") };
        assert_eq!(manifest.at("package", "name").and_then(Value::as_str), Some(name.as_str()));
        let published = manifest.at("package", "publish");
        assert_eq!(published.and_then(Value::as_bool), Some(false), "crates/{directory}: publish");
        // It needs `unsafe`: see docs/decisions/profiling.md.
        if directory == "profiling" {
            continue;
        }
        let lints = manifest.at("lints", "workspace");
        assert_eq!(lints.and_then(Value::as_bool), Some(true), "crates/{directory}: lints");
    }
}

/// The order of the modules in one directory. A module may use those of lower levels, and none of its own level or above.
/// Unit tests may use all of them.
struct ModuleOrder {
    /// Directory of the modules, below `crates/`.
    directory: &'static str,
    /// From the highest level to the lowest.
    levels: &'static [&'static [&'static str]],
}

const MODULE_ORDERS: &[ModuleOrder] = &[
    ModuleOrder { directory: "apiserver/src", levels: &[&["inspect"], &["run"], &["background"]] },
    ModuleOrder { directory: "handlers/src", levels: &[&["test_server"], &["request"], &["server"]] },
    ModuleOrder {
        directory: "tools/src",
        levels: &[
            &["ctl", "encryption", "history", "load", "top", "trace", "undelete"],
            &["apiservers", "history_client"],
            &["discovery"],
            &["api_client", "archive_key", "manifests"],
        ],
    },
    ModuleOrder {
        directory: "archive/src",
        levels: &[
            &["archiver"],
            &["reader"],
            &["files"],
            &["bucket"],
            &["format"],
            &["keys"],
            &["error"],
            &["manifest"],
            &["time"],
        ],
    },
    ModuleOrder { directory: "auth/src", levels: &[&["authorization"], &["authentication"], &["metrics"]] },
    ModuleOrder {
        directory: "resources/src",
        levels: &[
            &["peers"],
            &["aggregation", "conversion", "crds", "placements"],
            &["cluster_services"],
            &["served", "cached_resource", "synced_revision"],
            &["placement_keys", "storage_errors"],
        ],
    },
    ModuleOrder {
        directory: "transport/src",
        levels: &[
            &["kubelet", "spdy", "webhook_client"],
            &["kubeconfig"],
            &["http_client"],
            &["grpc", "server"],
        ],
    },
    ModuleOrder { directory: "config/src", levels: &[&["settings"], &["api_enablement"]] },
    ModuleOrder {
        directory: "handlers/src/request",
        levels: &[
            &["open_request", "route"],
            &["write"],
            &["flow_control"],
            &["read"],
            &["receive"],
            &["traced"],
            &["browser_headers", "guard", "login", "measure", "query_summary", "respond", "retry_after"],
            &["accounting"],
            &["request_log", "unrouted"],
        ],
    },
    ModuleOrder {
        directory: "raftstore/src",
        levels: &[
            &["etcd_api", "serve"],
            &["embedded", "peers", "backup"],
            &["node"],
            &["raft"],
            &["store", "etcd_snapshot"],
            &["watch", "snapshots"],
            &["records", "state_machine"],
            &["disk", "log"],
            &["key_index"],
            &["call_metrics", "compression", "draining", "files", "request_span"],
            &["call_memory", "counted_body", "counters", "crash_point", "executor", "histograms"],
        ],
    },
    ModuleOrder {
        directory: "watchcache/src",
        levels: &[
            &["cache", "informer"],
            &["read"],
            &["progress", "watch"],
            &["reflector"],
            &["context"],
            &["budget"],
            &["resource"],
            &["config", "encodings", "event", "filter"],
            &["clock_map", "latch", "placement", "ttl_cache"],
            &["caches", "current_revision", "entry", "error", "freshness", "label_hint", "outage", "stats"],
        ],
    },
    ModuleOrder {
        directory: "storage/src",
        levels: &[
            &["clusters", "etcd", "memory", "suite"],
            &["pages", "switchable"],
            &["dial", "limits", "storage"],
            &["txn"],
            &["range", "watch"],
            &["error", "status", "value"],
            &["batcher", "key", "lease", "revision", "trace"],
        ],
    },
    ModuleOrder {
        directory: "tls/src",
        levels: &[
            &["client", "server"],
            &["client_trust", "server_config"],
            &["client_verifier"],
            &["allowed_clients", "handshake", "key_pair", "sni", "verify"],
            &["revocable", "revoked"],
            &["certificate_file"],
            &["certificate"],
            &["error_text", "names", "small_rsa"],
            &["first_bytes", "invalid_certificate", "protocol", "reload"],
            &["pem"],
        ],
    },
    ModuleOrder {
        directory: "x509/src",
        levels: &[
            &["bundle", "revocation_file"],
            &["revocation_list"],
            &["certificate", "request"],
            &["extensions", "signature", "signing"],
            &["constraints", "small_rsa"],
            &["algorithm", "private_key"],
            &["alt_names", "public_key", "subject"],
            &["asn1"],
            &["der"],
            &["error", "pem", "timestamp"],
        ],
    },
    ModuleOrder {
        directory: "meta/src",
        levels: &[
            &["selector"],
            &["names", "object", "status", "strfmt", "url"],
            &["field", "group", "netip", "quantity", "time"],
            &["value"],
            &["base64", "go_quote", "kubernetes_version", "net", "regexp", "resource_version"],
        ],
    },
];

impl ModuleOrder {
    fn level(&self, module: &str) -> Option<usize> {
        self.levels.iter().position(|level| level.contains(&module))
    }

    /// Imports that go to the same level or to a higher one, and modules without a level.
    fn violations(&self) -> Vec<String> {
        let (krate, directory) = self.directory.split_once("/src").unwrap();
        let directory: Vec<&str> = directory.split('/').filter(|name| !name.is_empty()).collect();
        let mut violations = Vec::new();
        for (module, text) in sources(&top().join("crates").join(krate).join("src")) {
            let Some(own) = below(&directory, &module) else { continue };
            let Some(level) = self.level(own) else {
                violations.push(format!("{}: {own} has no level in MODULE_ORDERS", self.directory));
                continue;
            };
            for path in imports(&module, &text) {
                let used = below(&directory, &path).filter(|used| *used != own);
                if let Some(used) = used.filter(|used| self.level(used).is_some_and(|used| used <= level)) {
                    violations.push(format!(
                        "{krate}/src/{} uses {used}, which is not below {own}",
                        module.join("/")
                    ));
                }
            }
        }
        violations
    }
}

/// The module of `directory` that a path is in, or names.
fn below<'a>(directory: &[&str], path: &'a [String]) -> Option<&'a str> {
    let rest = path
        .get(directory.len()..)
        .filter(|_| path.iter().zip(directory).all(|(name, wanted)| name == wanted));
    rest?.first().map(String::as_str)
}

/// All modules below `directory`, as paths from the root of their crate, with their code but without unit tests.
fn sources(directory: &Path) -> Vec<(Vec<String>, String)> {
    let mut found = Vec::new();
    let mut directories = vec![(directory.to_owned(), Vec::new())];
    while let Some((directory, module)) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
            if name == "tests" {
                continue;
            }

            let inner = [module.as_slice(), std::slice::from_ref(&name)].concat();
            if path.is_dir() {
                directories.push((path, inner));
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let code = text.split("#[cfg(test)]\nmod ").next().unwrap();
                let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
                let is_root = ["mod", "lib", "main"].contains(&name.as_str());
                found.push((
                    if is_root { module.clone() } else { inner },
                    lines.collect::<Vec<_>>().join("\n"),
                ));
            }
        }
    }
    found
}

/// The paths that begin with `crate::` or `super::` in the code of `module`, from the root of the crate.
fn imports(module: &[String], code: &str) -> BTreeSet<Vec<String>> {
    let mut found = BTreeSet::new();
    let start = regex::Regex::new(r"\b(?:crate|super(?:::super)*)::").unwrap();
    for matched in start.find_iter(code) {
        let levels_up = matched.as_str().matches("super").count();
        let root = if levels_up == 0 { 0 } else { module.len().saturating_sub(levels_up) };
        use_tree(&code[matched.end()..], &module[..root], &mut found);
    }
    found
}

/// Reads one path, or a group of them in braces, that follows `prefix`. Returns the code after it.
fn use_tree<'a>(code: &'a str, prefix: &[String], found: &mut BTreeSet<Vec<String>>) -> &'a str {
    if let Some(mut rest) = code.strip_prefix('{') {
        while let Some(next) = rest.find(|char: char| !char.is_whitespace() && char != ',') {
            if rest[next..].starts_with('}') {
                return &rest[next + 1..];
            }
            rest = use_tree(&rest[next..], prefix, found);
            // Skips `as name`.
            rest = &rest[rest.find([',', '}']).unwrap_or(rest.len())..];
        }
        return rest;
    }
    let end = code.find(|char: char| !char.is_alphanumeric() && char != '_').unwrap_or(code.len());
    let path = [prefix, &[code[..end].to_owned()]].concat();
    match code[end..].strip_prefix("::").filter(|_| end > 0) {
        Some(rest) => use_tree(rest, &path, found),
        None => {
            found.insert(path);
            &code[end..]
        }
    }
}

#[test]
fn modules_use_only_modules_below_them() {
    let violations: Vec<String> = MODULE_ORDERS.iter().flat_map(ModuleOrder::violations).collect();
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}
