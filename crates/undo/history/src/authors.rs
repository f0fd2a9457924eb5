//! The user of each write. Objects don't record it: a field manager is chosen by the client, and a deletion has none.
//!
//! An API server collects the revisions and users of its writes, and stores them about once a second as a new version
//! of one key, which all servers share. So a write waits for nothing, the key never grows, and the archive has its
//! versions like any other change. If a server is killed, the writes of its last second have no known user.
//!
//! An annotation would change every object, and a second key in each transaction would make every write larger. Writes of
//! Leases, Events and statuses get no user, because they are most of the writes. A write whose request times out goes on
//! for a few seconds, so that a client can't avoid the record that way.

use bytes::Bytes;
use parking_lot::Mutex;
use pintle_catalog::storage_keys::AUTHORS;
use pintle_identity::{NODE_PREFIX, User};
use pintle_reports::history::{Author, ObjectChange};
use pintle_storage::{Op, Revision, Storage, Txn};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, LazyLock};

/// Most writes that wait for storage. Further ones get no user.
const PENDING_MAX: usize = 200_000;
/// Most writes in one value. With the limits below, the value stays under the limit of storage.
const BATCH_WRITES: usize = 1000;
/// Longest name of a user, and longest audit ID, in bytes. Clients choose the audit ID.
const NAME_BYTES: usize = 256;
const AUDIT_ID_BYTES: usize = 64;

/// Users and field managers of the control plane and of kubelets.
const SYSTEM_USERS: [&str; 3] =
    ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"];
const SYSTEM_MANAGERS: [&str; 5] = [
    "clusterrole-aggregation-controller",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
];

/// The ServiceAccounts of the controllers in kube-controller-manager.
static CONTROLLER_ACCOUNTS: LazyLock<HashSet<String>> = LazyLock::new(|| {
    let defaults = pintle_catalog::bootstrap();
    let roles = defaults.iter().filter(|default| default.resource == "clusterroles");
    let names = roles
        .filter_map(|role| role.object.text_at(&["metadata", "name"]).strip_prefix("system:controller:"));
    names.map(|name| format!("system:serviceaccount:kube-system:{name}")).collect()
});

/// The writes of one server to one storage cluster whose users are not stored yet.
#[derive(Debug, Default)]
pub struct AuthorLog(Mutex<VecDeque<Write>>);

#[derive(Clone, Debug)]
struct Write {
    revision: u64,
    user: Arc<User>,
    audit_id: String,
}

/// The stored value. The names of its fields are a format: archives keep it for a long time.
#[derive(Default, Serialize, Deserialize)]
struct Batch<T> {
    /// Each user with its impersonator.
    users: Vec<(T, Option<T>)>,
    /// Revision, index of the user, and audit ID.
    writes: Vec<(u64, usize, T)>,
}

pub(crate) fn authors_key(storage_prefix: &str) -> Bytes {
    format!("{storage_prefix}{AUTHORS}/writes").into()
}

impl AuthorLog {
    /// Records the user of a write that storage has confirmed.
    pub fn record(&self, revision: Revision, user: Arc<User>, mut audit_id: String) {
        if audit_id.len() > AUDIT_ID_BYTES {
            audit_id = shortened(&audit_id, AUDIT_ID_BYTES).to_owned();
        }
        let write = Write { revision: revision.get(), user, audit_id };

        let mut pending = self.0.lock();
        if pending.len() < PENDING_MAX {
            pending.push_back(write);
        }
    }

    /// Stores the recorded writes. Only one task may call it.
    ///
    /// # Errors
    /// Those of storage. The writes are then kept for the next call.
    pub async fn store(&self, storage: &dyn Storage, storage_prefix: &str) -> pintle_storage::Result<()> {
        let mut left = self.0.lock().len();
        while left > 0 {
            // They stay in the log until storage has them, so that a reader finds them in one of the two.
            let count = left.min(BATCH_WRITES);
            let value = encode(self.0.lock().iter().take(count));
            storage.txn(Txn::new().then(Op::put(authors_key(storage_prefix), value))).await?;

            self.0.lock().drain(..count);
            left -= count;
        }
        Ok(())
    }

    /// The users that are not stored yet, by revision.
    pub(crate) fn pending(&self) -> HashMap<u64, Author> {
        let pending = self.0.lock().clone();
        decode(&encode(pending.iter()), u64::MAX).collect()
    }
}

fn shortened(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

fn encode<'a>(writes: impl Iterator<Item = &'a Write>) -> Vec<u8> {
    let mut batch = Batch::<&str>::default();
    let mut indexes = HashMap::new();

    for write in writes {
        let impersonator =
            write.user.impersonator.as_ref().map(|client| shortened(&client.user.name, NAME_BYTES));
        let names = (shortened(&write.user.name, NAME_BYTES), impersonator);
        let index = *indexes.entry(names).or_insert_with(|| {
            batch.users.push(names);
            batch.users.len() - 1
        });
        batch.writes.push((write.revision, index, &write.audit_id));
    }
    serde_json::to_vec(&batch).expect("texts and numbers are valid JSON")
}

/// The users in a value that was stored at a revision. A value of an unknown form has none.
pub(crate) fn decode(value: &[u8], stored_at: u64) -> impl Iterator<Item = (u64, Author)> + use<> {
    let Batch::<String> { users, writes } = serde_json::from_slice(value).unwrap_or_default();

    // A higher revision is one of the storage before a restore.
    let earlier = writes.into_iter().filter(move |(revision, ..)| *revision < stored_at);
    earlier.filter_map(move |(revision, index, audit_id)| {
        let (user, impersonator) = users.get(index)?.clone();
        Some((revision, Author { user, impersonator, audit_id }))
    })
}

/// Whether the control plane or a kubelet has made a change. Without a known user, the field managers decide.
pub(crate) fn is_by_controller(change: &ObjectChange) -> bool {
    let Some(author) = &change.author else {
        let is_system = |manager: &String| SYSTEM_MANAGERS.contains(&manager.as_str());
        return !change.managers.is_empty() && change.managers.iter().all(is_system);
    };

    let user = author.user.as_str();
    let is_system =
        SYSTEM_USERS.contains(&user) || user.starts_with(NODE_PREFIX) || CONTROLLER_ACCOUNTS.contains(user);
    is_system && author.impersonator.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_identity::Impersonator;
    use pintle_storage::memory::Memory;
    use pintle_storage::{KeyRange, RangeRequest};

    #[tokio::test]
    async fn users_are_pending_until_storage_has_them() {
        let deputy = User { name: "deputy".to_owned(), ..User::default() };
        let impersonator = Some(Arc::new(Impersonator { user: deputy, constraint: None }));
        let boss = Arc::new(User { name: "boss".to_owned(), impersonator, ..User::default() });
        let log = AuthorLog::default();
        log.record(Revision::new(1), Arc::clone(&boss), "ü".repeat(100));
        log.record(Revision::new(99), boss, "of other storage".to_owned());
        let pending = log.pending();

        let storage = Memory::new();
        log.store(&storage, "/registry/").await.unwrap();

        let request = RangeRequest::new(KeyRange::key(authors_key("/registry/")));
        let stored = storage.range(request).await.unwrap().kvs.remove(0);
        let authors: Vec<(u64, Author)> =
            decode(stored.bytes().unwrap(), stored.mod_revision.get()).collect();
        let expected = Author {
            user: "boss".to_owned(),
            impersonator: Some("deputy".to_owned()),
            audit_id: "ü".repeat(32),
        };
        assert_eq!(pending[&1], expected);
        assert_eq!(authors, [(1, expected)]);
        assert!(log.pending().is_empty());
    }
}
