//! Keys that say which storage cluster has had the objects of a built-in resource. The flags choose its cluster, and these
//! keys show a wrong choice. They belong to no resource, so they are never encrypted.
//!
//! ```text
//! any cluster     pintle-places/PREFIX    the record of a resource; see `Record`
//! other cluster   pintle-places/cluster   its mark: a UUID. URLs change, and two clusters can have the same ID
//! ```

use super::{OverriddenResource, SHORT_LIVED};
use std::collections::BTreeMap;
use std::fmt;

/// Prefix of the records and of the mark.
pub const PLACES: &str = "pintle-places";

/// What all keys of this module begin with.
pub fn all(storage_prefix: &str) -> String {
    format!("{storage_prefix}{PLACES}/")
}

/// Key of the record of the resource with this prefix.
pub fn record(storage_prefix: &str, prefix: &str) -> String {
    all(storage_prefix) + prefix
}

/// Key of the mark of a cluster. No resource has its last part as a prefix.
pub fn mark(storage_prefix: &str) -> String {
    all(storage_prefix) + "cluster"
}

/// The resources whose place is checked, with their prefixes. kOps and Gardener give Events a new cluster without a move.
pub fn checked_resources() -> impl Iterator<Item = (OverriddenResource, &'static str)> {
    OverriddenResource::all().filter(|(_, prefix)| !SHORT_LIVED.contains(prefix))
}

/// What a cluster knows about the place of one resource. A move writes its own UUID into both clusters, in this order:
///
/// ```text
/// source   leaving ─────────────────────────► moved, as it deletes the objects
/// target           ► arriving ► the copies ──────────► arrived
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The cluster with this mark has had objects. API servers write this into that cluster, and into the main one.
    In(String),
    /// A move has locked the resource, and this cluster still has all objects.
    Leaving(String),
    /// A move has locked the resource, and this cluster may have only a part of the objects.
    Arriving(String),
    /// A move has taken the objects from this cluster.
    Moved(String),
    /// A move has brought the objects to this cluster, and no API server has seen that yet. There may have been none.
    Arrived,
}

impl Record {
    /// Any other value, such as `given-up`, is the mark of no cluster: it says only that the objects may be elsewhere.
    fn parse(value: &str) -> Record {
        match value.split_once(' ') {
            None if value == "arrived" => Record::Arrived,
            Some(("leaving", id)) => Record::Leaving(id.to_owned()),
            Some(("arriving", id)) => Record::Arriving(id.to_owned()),
            Some(("moved", id)) => Record::Moved(id.to_owned()),
            _ => Record::In(value.to_owned()),
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::In(mark) => write!(f, "{mark}"),
            Record::Leaving(id) => write!(f, "leaving {id}"),
            Record::Arriving(id) => write!(f, "arriving {id}"),
            Record::Moved(id) => write!(f, "moved {id}"),
            Record::Arrived => write!(f, "arrived"),
        }
    }
}

/// The records and the mark of one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Records {
    storage_prefix: String,
    values: BTreeMap<Vec<u8>, String>,
}

impl Records {
    /// Those of a cluster without keys.
    pub fn new(storage_prefix: &str) -> Records {
        Records { storage_prefix: storage_prefix.to_owned(), values: BTreeMap::new() }
    }

    /// Adds a key that begins with [`all`].
    pub fn insert(&mut self, key: &[u8], value: &[u8]) {
        self.values.insert(key.to_vec(), String::from_utf8_lossy(value).into_owned());
    }

    /// The record of the resource with this prefix.
    pub fn get(&self, prefix: &str) -> Option<Record> {
        self.values.get(record(&self.storage_prefix, prefix).as_bytes()).map(|value| Record::parse(value))
    }

    /// Whether this cluster's own record says that it is the place of a resource, with or without objects.
    pub fn is_place_of(&self, prefix: &str) -> bool {
        match self.get(prefix) {
            Some(Record::In(named)) => self.values.get(mark(&self.storage_prefix).as_bytes()) == Some(&named),
            Some(Record::Leaving(_) | Record::Arrived) => true,
            Some(Record::Arriving(_) | Record::Moved(_)) | None => false,
        }
    }
}

/// The records on which the choice of one cluster is judged. API servers and `pintle preflight` decide with this.
#[derive(Clone, Copy, Debug)]
pub struct Choice<'a> {
    /// Those of the main cluster.
    pub main: &'a Records,
    /// Those of the cluster that the flags name; `None` if that is the main one.
    pub other: Option<&'a Records>,
}

/// Which clusters have an object of a resource.
#[derive(Clone, Copy, Debug)]
pub enum Objects {
    /// The one that the flags name, and perhaps others.
    InNamed,
    /// The main one, which the flags don't name.
    OnlyInMain,
    /// Neither of the two.
    InNeither,
}

impl Choice<'_> {
    /// Whether the records alone confirm the choice, so that no object has to be read. Objects in other clusters are then
    /// stale copies.
    pub fn is_settled(self, prefix: &str) -> bool {
        match (self.other, self.main.get(prefix)) {
            (None, in_main) => in_main.is_none(),
            (Some(other), in_main @ Some(Record::In(_))) => {
                other.is_place_of(prefix) && other.get(prefix) == in_main
            }
            (Some(_), _) => false,
        }
    }

    /// Judges a choice that is not [settled](Self::is_settled). No cluster is the place during a move. Otherwise one with
    /// objects is, or the target of the last move, or any cluster if nothing points to another.
    ///
    /// # Errors
    /// Why a server must not serve the resource from the named cluster.
    pub fn judge(
        self,
        resource: OverriddenResource,
        prefix: &str,
        objects: Objects,
    ) -> Result<Place, HiddenObjects> {
        let own = self.other.unwrap_or(self.main).get(prefix);
        let record = record(&self.main.storage_prefix, prefix);

        match (own, self.main.get(prefix), objects) {
            (Some(Record::Leaving(_)), ..) | (_, Some(Record::Leaving(_)), _) => {
                Err(HiddenObjects::Leaving { resource, record })
            }
            (Some(Record::Arriving(_)), ..) | (_, Some(Record::Arriving(_)), _) => {
                Err(HiddenObjects::Arriving { resource, record })
            }
            (Some(Record::Arrived), ..) | (.., Objects::InNamed) => Ok(Place::ToRecord),
            (None, None | Some(Record::Arrived), Objects::OnlyInMain) => Err(HiddenObjects::InMain(resource)),
            (None, None, Objects::InNeither) => Ok(Place::Unused),
            _ => Err(HiddenObjects::Elsewhere { resource, record }),
        }
    }
}

/// A cluster from which a resource may be served, although the records don't say so yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// It is the place of the objects.
    ToRecord,
    /// The resource has never had objects, so the flags may still change freely.
    Unused,
}

/// Objects that a server would report as deleted, because the cluster that its flags name lacks them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HiddenObjects {
    /// The flags have an entry for the resource, but its objects were not moved.
    #[error(
        "the objects of {0} are in the main storage cluster, but --etcd-servers-overrides names a cluster that has none; \
         remove that entry, or stop the API servers and run `pintle ctl move-resources`"
    )]
    InMain(OverriddenResource),
    /// The source of a move is locked, so that its copies can't become stale.
    #[error(
        "the move of {resource} to another storage cluster is not finished; wait for `pintle ctl move-resources`, or run it \
         again. Its source still has all objects: to give the move up, run `pintle ctl del {record}` there"
    )]
    Leaving {
        /// The resource, as an entry names it.
        resource: OverriddenResource,
        /// Key of its record.
        record: String,
    },
    /// The target of a move is locked.
    #[error(
        "the move of {resource} to another storage cluster is not finished, so its target may lack objects; wait for \
         `pintle ctl move-resources`, or run it again. If that move was given up, or its source is lost, delete the copies \
         that are not needed in its target, and run `pintle ctl put {record} given-up` there"
    )]
    Arriving {
        /// The resource, as an entry names it.
        resource: OverriddenResource,
        /// Key of its record.
        record: String,
    },
    /// The entry was dropped or changed, or its cluster is empty again.
    #[error(
        "the objects of {resource} were in another storage cluster, and the cluster that the flags name has none; correct \
         --etcd-servers-overrides, restore that cluster, or stop the API servers and run `pintle ctl move-resources`. If \
         the objects are gone for good, run `pintle ctl del {record}` on each storage cluster"
    )]
    Elsewhere {
        /// The resource, as an entry names it.
        resource: OverriddenResource,
        /// Key of its record.
        record: String,
    },
}
