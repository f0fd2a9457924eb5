//! `undelete --from`: a snapshot, or one moment of an archive, as the stored state. It has no events, so the named objects alone
//! select: each comes with what the garbage collector or the namespace controller would delete with it.
//!
//! The source is read twice, and never changed. The first pass keeps only the names and owners of the objects, so memory does not
//! grow with their size. The second one decodes the selected objects.

use super::{UndeleteArgs, WITHOUT_NOISE};
use crate::ctl::copy::{self, Source};
use crate::history_client::{HistoryClient, NamedObject};
use crate::undo::claims::{self, StoredClaim};
use crate::undo::helm::{self, Release};
use crate::undo::removals::{Removal, caused_by};
use crate::undo::step::{Action, Former, Step};
use crate::undo::{NO_NAMESPACE, Work, rules, volumes};
use bytes::Bytes;
use pintle_archive::Target;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::printable;
use pintle_history::{Decoded, ObjectKey, Objects, Unreadable};
use pintle_meta::{Object, Value};
use pintle_raftstore::key_index::Record;
use pintle_reports::history::{NamespaceIdentity, When};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

/// The annotations that [`Release::of_object`] reads.
const RELEASE_ANNOTATIONS: [&str; 2] = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"];
const UNKNOWN_FIELDS: &str = "it had fields that this release of Pintle does not know, and lacks them";
/// What the keys begin with that API servers keep for themselves, and that have as many parts as the key of an object.
const SERVER_KEYS: [&str; 2] = ["pintle-", "apiextensions-"];

/// The objects of one cluster in the source.
struct Stored<'a> {
    source: &'a Source,
    prefix: &'a str,
    objects: Objects<'a>,
}

/// What the first pass has found.
#[derive(Default)]
struct Index {
    /// Outlines of the objects, as if all of them had been removed at once.
    outlines: Vec<Removal>,
    /// For each outline, its key in storage.
    keys: Vec<Bytes>,
    /// The positions of the named objects.
    named: Vec<usize>,
    unreadable: Vec<(ObjectKey, Unreadable)>,
    /// The keys, without the storage prefix, that have the form of a namespaced object, and no resource that this release knows.
    unknown: Vec<String>,
}

pub(super) async fn select(
    client: &HistoryClient,
    args: &UndeleteArgs,
    from: &str,
    when: Option<When>,
    named: &[NamedObject],
) -> Result<Work, Failure> {
    let source_args = copy::SourceArgs {
        from: Some(from.to_owned()),
        at: when.map(|when| match when {
            When::Time(time) => Target::Time(time),
            When::Revision(revision) => Target::Revision(revision),
        }),
        at_revision: None,
        timeline: args.timeline,
        archive_key_file: args.source.key.archive_key_file.clone(),
        prefix: args.source.etcd_prefix.clone(),
    };
    let source = Source::open(from, &source_args, &std::env::temp_dir()).await?;
    let prefix = copy::choose_prefix(&source, source_args.prefix.as_deref()).await?;
    let decoder = client.decoder(&args.source, prefix.clone()).await?;
    let stored = Stored { source: &source, prefix: &prefix, objects: decoder.objects() };

    let index = stored.index(named).await?;
    for named in named {
        index.check(named, from)?;
    }

    let is_selected = caused_by(&index.outlines, index.roots());
    let mut work = Work {
        heading: printable(&format!("The objects of {from}, {}:", source.describe_moment())),
        ..Work::default()
    };
    (work.steps, work.claims.stored) = stored.steps(&index, &is_selected).await?;
    // Only the content of a record says which of the releases with its name it belongs to.
    let namespaces = index.named_namespaces();
    work.steps.retain(|step| {
        let is_own = step.is_named
            || namespaces.contains(step.former.place())
            || helm::Record::of(&step.former).is_none();
        is_own
            || Release::of(&step.former)
                .is_some_and(|release| namespaces.contains(release.namespace.as_str()))
    });
    index.add_unreadable(&mut work);
    index.add_unknown_resources(&mut work);
    if work.steps.iter().any(|step| step.former.is("Namespace")) {
        work.notes.add_remark(WITHOUT_NOISE);
    }
    Ok(work)
}

fn is(named: &NamedObject, key: &ObjectKey) -> bool {
    (&named.resource, &named.namespace, &named.name) == (&key.resource, &key.namespace, &key.name)
}

impl Stored<'_> {
    /// Passes each wanted object to `visit`, with its key in storage. Returns the keys of unknown resources.
    async fn visit(
        &self,
        is_wanted: impl Fn(&Bytes, &ObjectKey) -> bool + Sync,
        mut visit: impl FnMut(Bytes, ObjectKey, Result<Decoded, Unreadable>) + Send,
    ) -> Result<Vec<String>, Failure> {
        let objects = &self.objects;
        let mut unknown = Vec::new();
        let mut decode = |record: Record| {
            let Some(key) = objects.key_of(&record.key) else {
                let path = String::from_utf8_lossy(&record.key[self.prefix.len()..]);
                let is_of_servers = SERVER_KEYS.iter().any(|start| path.starts_with(start));
                if path.split('/').count() == 3 && !is_of_servers {
                    unknown.push(path.into_owned());
                }
                return Ok(());
            };
            if !is_wanted(&record.key, &key) {
                return Ok(());
            }

            let revision = record.version.at.revision;
            let record = pintle_archive::Record {
                key: record.key,
                value: record.value,
                revision,
                ..Default::default()
            };
            let object = block_in_place(|| Handle::current().block_on(objects.object_of(&record)));
            visit(Bytes::copy_from_slice(&record.key), key, object);
            Ok(())
        };
        // The path is only for errors of the visitor, which has none.
        self.source.visit(self.prefix, Path::new(""), &mut decode).await?;
        Ok(unknown)
    }

    async fn index(&self, named: &[NamedObject]) -> Result<Index, Failure> {
        // Only a cluster-scoped object can own objects outside of its namespace.
        let namespaces: HashSet<&str> = named.iter().map(|named| named.namespace.as_str()).collect();
        let is_named = |key: &ObjectKey| named.iter().any(|named| is(named, key));
        let is_wanted = |_: &Bytes, key: &ObjectKey| {
            let is_near = namespaces.contains(NO_NAMESPACE) || namespaces.contains(key.namespace.as_str());
            (is_near && !key.is_noise) || key.resource == "namespaces" || is_named(key)
        };

        let mut index = Index::default();
        let add = |stored_key, key: ObjectKey, object: Result<Decoded, Unreadable>| match object {
            Ok(Decoded { object, .. }) => {
                index.named.extend(is_named(&key).then_some(index.keys.len()));
                index.keys.push(stored_key);
                let former = Former {
                    object: outline(&object),
                    plural: key.plural,
                    is_custom: key.is_custom,
                    namespace: None,
                };
                index.outlines.push(Removal { former, revision: 0, replaced_at: u64::MAX });
            }
            Err(error) => index.unreadable.push((key, error)),
        };
        let unknown = self.visit(is_wanted, add).await?;
        Ok(Index { unknown, ..index })
    }

    /// The steps of the selected objects, and all claims of their namespaces.
    async fn steps(
        &self,
        index: &Index,
        is_selected: &[bool],
    ) -> Result<(Vec<Step>, Vec<StoredClaim>), Failure> {
        let namespaces =
            index.outlines.iter().map(|outline| &outline.former).filter(|former| former.is("Namespace"));
        let uids: HashMap<&str, &str> =
            namespaces.map(|former| (former.object.name(), former.object.uid())).collect();
        let positions: HashMap<&Bytes, usize> =
            index.keys.iter().zip(0..).filter(|(_, position)| is_selected[*position]).collect();

        let places: HashSet<&str> =
            positions.values().map(|position| index.outlines[*position].former.object.namespace()).collect();
        let is_wanted = |stored_key: &Bytes, key: &ObjectKey| {
            positions.contains_key(stored_key)
                || key.resource == "persistentvolumes"
                || (key.resource == "persistentvolumeclaims" && places.contains(key.namespace.as_str()))
        };

        let mut steps = Vec::new();
        let mut stored_claims = Vec::new();
        let mut stored_volumes = HashMap::new();
        let mut failure = None;
        let add = |stored_key: Bytes, key: ObjectKey, object: Result<Decoded, Unreadable>| {
            let Decoded { object, has_unknown_fields } = match object {
                Ok(decoded) => decoded,
                // A KMS plugin has failed since the first pass.
                Err(error) if positions.contains_key(&stored_key) => {
                    failure = Some(failed(error));
                    return;
                }
                // The first pass has reported such a claim, and the disk of such a volume stays unknown.
                Err(_) => return,
            };

            // An object that has outlived its namespace has a UID that matches no other one.
            let uid = uids.get(key.namespace.as_str()).copied().unwrap_or_default().to_owned();
            let namespace = Some(NamespaceIdentity { uid, is_current: false });
            let former = Former { object, plural: key.plural, is_custom: key.is_custom, namespace };
            if former.is("PersistentVolume") {
                stored_volumes.insert(former.object.name().to_owned(), former.clone());
            } else if claims::has_data(&former) {
                stored_claims.push(StoredClaim {
                    former: former.clone(),
                    volume: None,
                    revisions: 0..u64::MAX,
                });
            }

            if let Some(position) = positions.get(&stored_key) {
                let mut step =
                    Step { is_named: index.named.contains(position), ..Step::new(former, Action::Create) };
                step.differences.extend(has_unknown_fields.then(|| UNKNOWN_FIELDS.to_owned()));
                steps.push(step);
            }
        };
        self.visit(is_wanted, add).await?;
        if let Some(failure) = failure {
            return Err(failure);
        }

        let volume_of =
            |claim: &Former| stored_volumes.get(claim.object.text_at(&volumes::VOLUME_NAME)).cloned();
        for step in steps.iter_mut().filter(|step| claims::has_data(&step.former)) {
            step.former_volume = volume_of(&step.former);
        }
        for claim in &mut stored_claims {
            claim.volume = volume_of(&claim.former);
        }
        Ok((steps, stored_claims))
    }
}

/// What links an object to others.
fn outline(object: &Value) -> Value {
    let mut outline = Value::map();
    let mut keep = |path: &[&str]| {
        let value = path.iter().fold(object, |part, name| &part[*name]);
        if let Some(text) = value.as_str() {
            rules::set(&mut outline, path, text.to_owned().into());
        }
    };
    keep(&["apiVersion"]);
    keep(&["kind"]);
    for field in ["name", "namespace", "uid", "deletionTimestamp"] {
        keep(&["metadata", field]);
    }
    for annotation in RELEASE_ANNOTATIONS {
        keep(&["metadata", "annotations", annotation]);
    }

    let owner = |owner: &Value| Value::from([("uid", owner.text_at(&["uid"]).to_owned().into())]);
    if !object.owner_references().is_empty() {
        let owners = object.owner_references().iter().map(owner).collect();
        rules::set(&mut outline, &["metadata", "ownerReferences"], owners);
    }
    outline
}

impl Index {
    /// Fails unless the source has a named object whole.
    fn check(&self, named: &NamedObject, from: &str) -> Result<(), Failure> {
        let title = printable(&format!("{}/{}", named.resource, named.name));
        if let Some((_, error)) = self.unreadable.iter().find(|(key, _)| is(named, key)) {
            let help =
                "if it is encrypted, pass the API servers' file of that time as --encryption-provider-config";
            return Err(Failure::with_help(
                format!("{title} can't be read: {}", printable(&error.to_string())),
                help,
            ));
        }

        let mut found = self.named.iter().map(|position| &self.outlines[*position].former);
        let is_it = |former: &&Former| {
            former.resource() == named.resource
                && former.object.namespace() == named.namespace
                && former.object.name() == named.name
        };
        match found.find(is_it) {
            Some(former) if rules::is_terminating(&former.object) => Err(Failure::with_help(
                format!(
                    "{title} was being deleted already in {from}, so it may have lost a part of its objects"
                ),
                "take an earlier backup",
            )),
            Some(_) => Ok(()),
            None if named.namespace.is_empty() => Err(Failure::with_help(
                format!("{from} has no {title}"),
                "check the name, or take another backup",
            )),
            None => Err(Failure::with_help(
                format!("{from} has no {title} in the namespace {:?}", named.namespace),
                "check the name and --namespace, or take another backup",
            )),
        }
    }

    fn named_namespaces(&self) -> HashSet<&str> {
        let named = self.named.iter().map(|position| &self.outlines[*position].former);
        named.filter(|former| former.is("Namespace")).map(Former::place).collect()
    }

    /// The named objects, and the objects and records that the Helm releases of a named namespace may have elsewhere.
    fn roots(&self) -> Vec<usize> {
        let namespaces = self.named_namespaces();
        let release_of = |former: &Former| {
            Release::of_object(&former.object)
                .filter(|release| namespaces.contains(release.namespace.as_str()))
        };
        let releases = self.outlines.iter().filter_map(|outline| release_of(&outline.former));
        let names: HashSet<String> = releases.map(|release| release.name).collect();

        let is_of_release = |position: &usize| {
            let former = &self.outlines[*position].former;
            // These would bring all of their objects, which are not those of the release.
            let is_container = former.is("Namespace") || former.is("CustomResourceDefinition");
            (release_of(former).is_some() && !is_container)
                || helm::Record::of(former).is_some_and(|record| names.contains(&record.release_name))
        };
        self.named.iter().copied().chain((0..self.outlines.len()).filter(is_of_release)).collect()
    }

    /// A later Kubernetes version may have further resources, whose objects a named namespace has had.
    fn add_unknown_resources(&self, work: &mut Work) {
        let namespaces = self.named_namespaces();
        let resources = self.unknown.iter().filter_map(|path| {
            let (resource, rest) = path.split_once('/')?;
            namespaces.contains(rest.split_once('/')?.0).then_some(resource)
        });
        for resource in BTreeSet::from_iter(resources) {
            work.notes.add_omission(format!(
                "This release of Pintle does not know the resource {resource}, so its objects do not come back."
            ));
        }
    }

    /// An object that can't be read may be a dependent. It counts as selected where other objects are selected.
    fn add_unreadable(&self, work: &mut Work) {
        let mut places: HashSet<&str> = work.steps.iter().map(|step| step.former.place()).collect();
        places.remove(NO_NAMESPACE);
        let crds = work.steps.iter().filter(|step| step.former.is("CustomResourceDefinition"));
        let resources: HashSet<&str> = crds.map(|step| step.former.object.name()).collect();

        let (near, far): (Vec<_>, Vec<_>) = self.unreadable.iter().partition(|(key, _)| {
            places.contains(key.namespace.as_str()) || resources.contains(key.resource.as_str())
        });
        let describe =
            |(key, error): &(ObjectKey, Unreadable)| format!("{}/{}: {error}", key.resource, key.name);
        work.unreadable = near.into_iter().map(describe).collect();
        work.unreadable.sort();
        if let Some(first) = far.first() {
            work.notes.add_remark(format!(
                "{} objects elsewhere can't be read, so it is unknown whether they were dependents. One is {}",
                far.len(),
                describe(first)
            ));
        }
    }
}
