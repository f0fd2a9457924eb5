//! Stored values, read as the API server would read them, and what else a storage cluster holds.

use super::report::{Area, Finding, Report, Severity};
use super::source::{NamedSource, Source, etcd_clusters};
use super::{left_behind, progress, refusals, skew};
use crate::options::StorageOptions;
use crate::stored_values::{Visitor, inspect_all};
use pintle_apiserver::{ValueInspector, ValueRemark, VersionChange};
use pintle_command::failure::Failure;
use pintle_config::Config;
use pintle_meta::KubernetesVersion;
use pintle_storage::KeyRange;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use tokio::runtime::{Builder, Handle};

/// The only key that API servers write outside of their prefix.
const COMPACT_REV_KEY: &str = "compact_rev_key";

/// Reads all values of all storage clusters, or of their snapshots.
///
/// # Errors
/// If no runtime can be created.
pub(super) fn check(
    config: &Config,
    change: Option<VersionChange>,
    storage: &StorageOptions,
    snapshots: &[PathBuf],
    report: &mut Report,
) -> Result<(), Failure> {
    // Its thread keeps the connections alive while this one decodes.
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(Failure::no_threads)?;

    // The dry run has reported this error.
    let Ok(inspector) = runtime.block_on(ValueInspector::new(config, change)) else {
        report.not_checked("stored values");
        return Ok(());
    };
    for error in runtime.block_on(inspector.unavailable_plugins(config)) {
        let help =
            "Pintle would not become ready; start the plugin, and run this command where the API server runs";
        report.error(Area::Files, error, help);
    }

    let mut scan = Scan { inspector, runtime: runtime.handle(), remarks: BTreeMap::new(), values: 0 };

    let scanned = open(storage, snapshots, runtime.handle()).and_then(|sources| {
        scan.read_all(&sources, &storage.prefix)?;
        left_behind::check(&sources, storage, report)?;
        refusals::check(&sources, config, storage, report)?;
        Ok(sources)
    });
    match scanned {
        Ok(sources) => {
            for source in &sources {
                if !report.is_change {
                    check_other_content(source, &storage.prefix, report);
                }
                for error in source.source.endpoint_errors(&storage.prefix) {
                    let help = "Pintle would only use the other endpoints; repair or remove it";
                    report.warning(Area::Storage, error, help);
                }
            }

            if scan.values == 0 {
                let message = format!("no key begins with {}", storage.prefix);
                let help = "check --etcd-prefix, and that this is the cluster's storage";
                report.error(Area::Storage, message, help);
            }
        }
        Err(error) => {
            let help = if snapshots.is_empty() {
                "run this command where the API server runs, or pass a snapshot with --snapshot; if the member uses \
                 TLS, use an https:// endpoint and --etcd-cafile; if it requires client certificates, also \
                 --etcd-certfile and --etcd-keyfile"
            } else {
                "save a snapshot with `pintle ctl snapshot save` or `etcdctl snapshot save`"
            };
            report.error(Area::Storage, format!("can't read the stored values: {error}"), help);
        }
    }

    scan.report(config.feature_gates.version(), report);
    Ok(())
}

fn open(
    storage: &StorageOptions,
    snapshots: &[PathBuf],
    runtime: &Handle,
) -> Result<Vec<NamedSource>, String> {
    let clusters = etcd_clusters(storage);
    if clusters.is_empty() && snapshots.is_empty() {
        return Err(
            "--etcd-servers is not set, and embedded storage can only be read from a snapshot".to_owned()
        );
    }
    let cluster_count = 1 + storage.overrides.len();

    let mut sources = Vec::new();
    if snapshots.is_empty() {
        for servers in clusters {
            let name = servers.servers.join(",");
            let source = Source::etcd(servers, &storage.prefix, runtime)
                .map_err(|error| format!("{name}: {error}"))?;
            sources.push(NamedSource { name, source });
        }
    } else if snapshots.len() == cluster_count {
        // The cluster of an override without resources may be the main one.
        let overrides = snapshots[1..].iter().zip(&storage.overrides);
        let mut seen = BTreeSet::from([&snapshots[0]]);
        for (path, _) in overrides.filter(|(_, cluster)| !cluster.prefixes.is_empty()) {
            if !seen.insert(path) {
                return Err(format!("{} is the snapshot of two clusters", path.display()));
            }
        }

        for path in snapshots {
            sources.push(NamedSource { name: path.display().to_string(), source: Source::snapshot(path)? });
        }
    } else {
        return Err(format!(
            "the number of snapshots ({}) is not that of the etcd clusters ({cluster_count})\n\
             help: pass one --snapshot for --etcd-servers, and one for each cluster of --etcd-servers-overrides",
            snapshots.len()
        ));
    }
    Ok(sources)
}

/// Reports users, roles, and keys of other clients.
fn check_other_content(named: &NamedSource, prefix: &str, report: &mut Report) {
    const ASK_ADMINISTRATOR: &str =
        "let an administrator of etcd save a snapshot, and pass it with --snapshot";
    let NamedSource { name, source } = named;
    // These checks only matter for a move of the storage. A tenant of a shared etcd can't run them.
    let unchecked = if report.covers_etcd { Severity::Error } else { Severity::Warning };

    match source.auth() {
        Ok(auth) if auth == Default::default() => {}
        Ok(auth) => {
            if auth.enabled {
                report.found_users();
            }
            // Only a user with the role `root` may count the users.
            let is_hidden = auth.enabled && auth.users == 0;
            let found = if is_hidden { "authentication enabled".to_owned() } else { auth.to_string() };
            let help = "users, passwords and roles move with a snapshot, which only the role root may save";
            report.note(Area::Storage, format!("{name} has {found}"), help);
        }
        Err(error) => {
            let message = format!("can't list the users of {name}: {error}");
            report.add(Finding::new(unchecked, Area::Storage, &message, ASK_ADMINISTRATOR));
        }
    }

    match count_other_keys(source, prefix) {
        Ok(0) => {}
        Ok(count) => report.warning(
            Area::Storage,
            format!("{name} has other clients: keys outside of {prefix}: {count}"),
            "the keys are moved too. Stop these clients while you move the storage, and make sure that they only \
             use what docs/reference/etcd-api.md lists",
        ),
        Err(error) => {
            let message = format!("can't count the keys of {name} outside of {prefix}: {error}");
            report.add(Finding::new(unchecked, Area::Storage, &message, ASK_ADMINISTRATOR));
        }
    }
}

/// Counts the ranges before and after the prefix: the number of keys with the prefix changes all the time.
fn count_other_keys(source: &Source, prefix: &str) -> Result<u64, String> {
    let (start, end) = KeyRange::prefix(prefix.to_owned()).to_etcd();
    let before = source.count(&KeyRange::between("\0", start))?;
    let after = source.count(&KeyRange::starting_at(end))?;
    let own = source.count(&KeyRange::key(COMPACT_REV_KEY))?;
    Ok((before + after).saturating_sub(own))
}

/// Remarks on the values that have been read.
struct Scan<'a> {
    inspector: ValueInspector,
    runtime: &'a Handle,
    /// Keys by resource and remark.
    remarks: BTreeMap<(String, ValueRemark), Vec<String>>,
    values: u64,
}

impl Scan<'_> {
    fn read_all(&mut self, sources: &[NamedSource], prefix: &str) -> Result<(), String> {
        let mut total = 0;
        for NamedSource { name, source } in sources {
            let count = source.count(&KeyRange::prefix(prefix.to_owned()));
            total += count.map_err(|error| format!("{name}: {error}"))?;
        }
        let bar = progress::keys("reading", total);

        let read = |prefix: &str, visit: Visitor<'_>| {
            sources.iter().try_for_each(|NamedSource { name, source }| {
                source.visit(prefix, visit).map_err(|error| format!("{name}: {error}"))
            })
        };
        inspect_all(&mut self.inspector, self.runtime, prefix, read, |key, inspected| {
            bar.inc(1);
            self.values += 1;
            for remark in inspected.remarks {
                let keys = self.remarks.entry((inspected.resource.clone(), remark)).or_default();
                keys.push(String::from_utf8_lossy(key).into_owned());
            }
        })
    }

    fn report(self, version: KubernetesVersion, report: &mut Report) {
        report.values = self.values;
        for ((resource, remark), mut keys) in self.remarks {
            let Some((severity, what, help)) = explain(&remark, version) else { continue };
            let message = format!("{resource} ({}): {what}", keys.len());
            keys.sort();
            report.add(Finding { keys, ..Finding::new(severity, Area::Values, &message, help) });
        }
    }
}

/// Severity, text and hint of a remark for a server of version `own`; `None` if it makes no difference.
fn explain(remark: &ValueRemark, own: KubernetesVersion) -> Option<(Severity, String, &'static str)> {
    const REWRITE: &str = "rewrite the objects with kube-apiserver (`kubectl get ... -o json | kubectl \
                           replace -f -`), or delete their keys if it can't read them either";

    Some(match remark {
        ValueRemark::Undecryptable(key) => (
            Severity::Error,
            format!("can't be decrypted; written with {key}"),
            "list this provider and key for the resource in --encryption-provider-config, with the secret that \
             wrote the values; a KMS plugin must be running. If that is so, the values are damaged",
        ),
        ValueRemark::Undecodable(reason) => (Severity::Error, format!("can't be decoded: {reason}"), REWRITE),
        ValueRemark::Uncompiled(field) => (
            Severity::Error,
            format!("Pintle can't compile {field}"),
            "requests that need it would fail, or pass without its check. Rewrite it; to see the error, create the \
             object on a server of `pintle dev`",
        ),
        ValueRemark::NoResource => (
            Severity::Warning,
            "no built-in resource or CRD has these keys; they are kept, but not served".to_owned(),
            "if kubectl does not list these objects today, they are leftovers that you can ignore or delete",
        ),
        ValueRemark::ServerRecord => return None,
        ValueRemark::NoLongerServed => (
            Severity::Warning,
            format!("Kubernetes {own} would not serve them with these flags"),
            "they stay in storage, but no client sees them. Delete them first, or turn on their API with \
             --runtime-config and --feature-gates",
        ),
        ValueRemark::NoLongerAccepted(field) => (
            Severity::Warning,
            format!("Kubernetes {own} would reject or drop {field} in a new object"),
            "the stored objects stay, but clients no longer see a field that this version lacks. Change the objects, \
             and the manifests and templates from which they are created, or keep the feature with --feature-gates",
        ),
        ValueRemark::NoLongerApplied(requests) => (
            Severity::Warning,
            format!("Kubernetes {own} would not apply them to {requests}"),
            "make sure that the cluster does not depend on it. Policies need the feature gate \
             MutatingAdmissionPolicy=true, and webhooks ExcludeAdmissionWebhookVirtualResources=false",
        ),
        ValueRemark::NoLongerSufficient(reason) => (
            Severity::Warning,
            format!("in Kubernetes {own}, {reason}"),
            "if the subjects of these roles make such requests, grant them the permission before the change",
        ),
        ValueRemark::OtherVersion(version) => (
            Severity::Note,
            format!("stored as {version}"),
            "nothing to do: they are converted when they are read, and the next write uses the storage version",
        ),
        ValueRemark::KubeletVersion(version) if version.is_empty() => (
            Severity::Note,
            "no kubelet has reported its version".to_owned(),
            "nothing to do: a kubelet reports it when it registers",
        ),
        ValueRemark::KubeletVersion(version) => (
            Severity::Warning,
            skew::kubelet_problem(version, own)?,
            "upgrade older kubelets first. No kubelet may be newer than an API server",
        ),
        // Old objects have fields that Kubernetes has removed since.
        ValueRemark::UnknownFields => (
            Severity::Note,
            "fields that this version of Kubernetes does not have".to_owned(),
            "nothing to do: they are not served, and an update keeps them",
        ),
        ValueRemark::LostFields => (
            Severity::Warning,
            "the next write drops fields that this version of Kubernetes does not have".to_owned(),
            "if a later version of Kubernetes has written these objects, run Pintle as that version",
        ),
        ValueRemark::StaleEncryption => (
            Severity::Note,
            "not written with the first provider and key of the encryption configuration".to_owned(),
            "keep the other providers and keys until you have rewritten them (docs/guides/encryption.md)",
        ),
    })
}
