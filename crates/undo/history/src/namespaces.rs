//! Finds the namespace in which an object was. Its key has only the name, which a later namespace may have too.

use crate::objects::NAMESPACES;
use crate::request::HistoryRequest;
use crate::source::Source;
use bytes::Bytes;
use pintle_archive::Record;
use pintle_meta::{Object, Status};
use pintle_reports::history::NamespaceIdentity;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;

/// The namespaces that had some names at some revisions.
#[derive(Default)]
pub(crate) struct Namespaces(HashMap<String, Vec<Sighting>>);

struct Sighting {
    /// From the creation of the Namespace to the revision at which it was read.
    existed: RangeInclusive<u64>,
    identity: NamespaceIdentity,
}

impl Namespaces {
    /// `wanted` has the names of namespaces by known revisions.
    pub(crate) async fn read(
        request: &HistoryRequest<'_>,
        source: &Source<'_>,
        mut wanted: BTreeMap<u64, BTreeSet<String>>,
    ) -> Result<Namespaces, Status> {
        let mut namespaces = Namespaces::default();
        // The revisions of one storage cluster say nothing about the objects of another one.
        if request.cluster_of(NAMESPACES) != source.cluster {
            return Ok(namespaces);
        }

        // The newest revision comes first, because it answers for all earlier ones since the creation of a Namespace.
        let all = wanted.values().flatten().cloned().collect();
        wanted.insert(source.current(), all);
        for (revision, names) in wanted.into_iter().rev() {
            let unknown =
                names.iter().filter(|name| !name.is_empty() && namespaces.at(name, revision).is_none());
            let keys: BTreeSet<Bytes> = unknown
                .map(|name| format!("{}{NAMESPACES}/{name}", request.objects.storage_prefix).into())
                .collect();

            let mut records = Vec::new();
            source.values(&keys, revision, &mut |record: Record| records.push(record.detached())).await?;
            for record in records {
                namespaces.add(request, &record, revision, revision == source.current()).await;
            }
        }
        Ok(namespaces)
    }

    /// A Namespace that can't be decoded stays unknown.
    async fn add(&mut self, request: &HistoryRequest<'_>, record: &Record, revision: u64, is_current: bool) {
        let Some(location) = request.objects.locate(&record.key) else { return };
        let Ok(object) = request.objects.decode(location, record).await else { return };

        let identity = NamespaceIdentity { uid: object.uid().to_owned(), is_current };
        let sighting = Sighting { existed: record.create_revision..=revision, identity };
        self.0.entry(location.name.to_owned()).or_default().push(sighting);
    }

    /// The namespace that had this name at one of the wanted revisions.
    pub(crate) fn at(&self, name: &str, revision: u64) -> Option<NamespaceIdentity> {
        let sighting = self.0.get(name)?.iter().find(|sighting| sighting.existed.contains(&revision))?;
        Some(sighting.identity.clone())
    }
}
