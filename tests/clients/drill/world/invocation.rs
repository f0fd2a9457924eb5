//! What a command line of `undelete` or `revert` asks for. The drill's own commands and the advised ones are read alike.

use super::cluster::SNAPSHOT;
use super::journal::{CRD, KINDS, Key};
use std::collections::{BTreeMap, BTreeSet};

/// Flags that widen what a command may write. The output advises them without a whole command.
pub(super) const CONSENTS: [&str; 4] = [INTO_RECREATED, OVERWRITE, DELETE_CREATED, KEEP_GOING];
pub(super) const INTO_RECREATED: &str = "--into-recreated-namespace";
pub(super) const OVERWRITE: &str = "--overwrite";
pub(super) const DELETE_CREATED: &str = "--delete-created";
pub(super) const KEEP_GOING: &str = "--keep-going";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Source {
    /// `revert --since`.
    Since(u64),
    /// `undelete` alone.
    LastDeletion,
    /// `undelete --at`.
    At(u64),
    /// `undelete --from`.
    Snapshot(u64),
}

#[derive(Clone)]
pub(super) struct Invocation {
    pub(super) source: Source,
    pub(super) until: u64,
    /// Empty for the whole cluster.
    pub(super) targets: Vec<Key>,
    /// Empty for everybody.
    pub(super) users: Vec<String>,
    pub(super) skipped: Vec<Key>,
    pub(super) consents: BTreeSet<&'static str>,
    /// The revision at which its plan was saved.
    pub(super) saved_at: Option<u64>,
}

/// What the values in a command line stand for.
#[derive(Default)]
pub(super) struct Names {
    /// The revisions of the times that the user has given, and that of the snapshot.
    pub(super) moments: BTreeMap<String, u64>,
    pub(super) plans: BTreeMap<String, Invocation>,
}

impl Invocation {
    /// `words` begin with `pintle undelete` or `pintle revert`.
    pub(super) fn parse(words: &[String], names: &Names) -> Result<Invocation, String> {
        let moment = |value: &str| {
            let revision = value.strip_prefix("revision=").and_then(|number| number.parse().ok());
            revision.or(names.moments.get(value).copied()).ok_or(format!("{value} is not the user's moment"))
        };
        let mut parsed = Invocation {
            source: Source::LastDeletion,
            until: u64::MAX,
            targets: Vec::new(),
            users: Vec::new(),
            skipped: Vec::new(),
            consents: BTreeSet::new(),
            saved_at: None,
        };
        let mut namespace = None;
        let mut objects = Vec::new();

        let mut rest = words[2..].iter().map(String::as_str);
        while let Some(word) = rest.next() {
            let (flag, attached) =
                word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            let mut value = || attached.or_else(|| rest.next()).ok_or(format!("{flag} has no value"));
            match flag {
                "--since" => parsed.source = Source::Since(moment(value()?)?),
                "--at" => parsed.source = Source::At(moment(value()?)?),
                "--from" if value()? == SNAPSHOT => parsed.source = Source::Snapshot(moment(SNAPSHOT)?),
                "--until" => parsed.until = moment(value()?)?,
                "--user" => parsed.users.push(value()?.to_owned()),
                "--skip" => parsed.skipped.push(Key::parse(value()?)),
                "--plan" => parsed = names.plans.get(value()?).ok_or("no such plan was saved")?.clone(),
                "-n" | "--namespace" => namespace = Some(value()?),
                "--kubeconfig" | "--context" | "--save-plan" | "-o" | "--output" => _ = value()?,
                "-A" | "--all-namespaces" | "--all-users" | "--apply" => {}
                _ if !word.starts_with('-') => objects.push(word),
                _ => {
                    let consent = CONSENTS.iter().find(|consent| **consent == flag);
                    parsed.consents.insert(consent.ok_or(format!("the drill does not know {flag}"))?);
                }
            }
        }

        for object in &objects {
            parsed.targets.push(target(object, namespace.unwrap_or("default"))?);
        }
        if objects.is_empty() {
            parsed.targets.extend(namespace.map(Key::of_namespace));
        }
        Ok(parsed)
    }

    pub(super) fn has(&self, consent: &str) -> bool {
        self.consents.contains(consent)
    }

    pub(super) fn is_revert(&self) -> bool {
        matches!(self.source, Source::Since(_))
    }
}

/// Reads `RESOURCE/NAME`.
fn target(word: &str, namespace: &str) -> Result<Key, String> {
    let (resource, name) = word.split_once('/').ok_or(format!("{word} names no object"))?;
    let resource = resource.split('.').next().unwrap_or_default();
    let is_named = |(kind, _, plural): &&(&str, &str, &str)| {
        kind.eq_ignore_ascii_case(resource) || *plural == resource || (*kind == CRD && resource == "crd")
    };
    let (kind, ..) = KINDS.iter().find(is_named).ok_or(format!("the world has no {resource}"))?;

    let is_cluster_scoped = ["Namespace", CRD, "ClusterRole"].contains(kind);
    Ok(Key::new(kind, if is_cluster_scoped { "" } else { namespace }, name))
}
