//! The checks of all open watches. A check is in the table as long as a watch needs it.

use super::Grant;
use super::check::{Check, Login, Watch};
use crate::authentication::{Credential, CredentialKey};
use crate::validity::{Now, Validity};
use pintle_context::RequestInfo;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Number of parts of the table. A round visits one after the other, so a change that concerns all watches causes no
/// burst, and the table is never locked for long.
pub(super) const PARTS: u64 = 100;
/// Time after which a check that has no result is started again. It is longer than a check can take, so only one whose
/// task has panicked reaches it.
const RUNNING_MAX: Duration = Duration::from_secs(180);

/// ID of a check. The checks of a part are next to each other in its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckId {
    part: u64,
    number: u64,
}

#[derive(Default)]
pub(super) struct Table {
    rows: BTreeMap<CheckId, Row>,
    logins: BTreeMap<CredentialKey, SharedLogin>,
    last_number: u64,
}

struct Row {
    check: Check,
    /// Of its last result.
    validity: Validity,
}

struct SharedLogin {
    login: Arc<Login>,
    /// Never empty.
    watches: BTreeSet<CheckId>,
}

impl Table {
    /// Adds the checks of a new watch. They start with the validity of the decisions about its request.
    pub(super) fn insert(&mut self, grant: &Grant, info: RequestInfo) -> Arc<Watch> {
        let id = self.next_id();
        let login = grant.credential.as_ref().map(|credential| self.join_login(credential, id));

        let mut validity = grant.inputs.validity();
        let token_user = login.as_ref().and_then(|login| login.token_user(&mut validity));
        // The request may have found its user in the token cache, before a check saw that it has changed.
        if token_user.is_some_and(|user| user != grant.client) {
            validity.end_now();
        }

        let watch = Arc::new(Watch::new(id, grant, login, info));
        self.rows.insert(id, Row { check: Check::Right(Arc::clone(&watch)), validity });
        watch
    }

    fn join_login(&mut self, credential: &Arc<Credential>, watch: CheckId) -> Arc<Login> {
        if let Some(shared) = self.logins.get_mut(&credential.key()) {
            shared.watches.insert(watch);
            return Arc::clone(&shared.login);
        }

        let login = Arc::new(Login::new(self.next_id(), Arc::clone(credential)));
        let row = Row { check: Check::Credential(Arc::clone(&login)), validity: credential.validity() };
        self.rows.insert(login.id, row);
        self.logins
            .insert(credential.key(), SharedLogin { login: Arc::clone(&login), watches: [watch].into() });
        login
    }

    fn next_id(&mut self) -> CheckId {
        self.last_number += 1;
        CheckId { part: self.last_number % PARTS, number: self.last_number }
    }

    /// Removes the checks that only this watch needs, unless that has happened before.
    pub(super) fn remove(&mut self, watch: &Watch) {
        if self.rows.remove(&watch.id).is_none() {
            return;
        }

        if let Some(login) = &watch.login {
            let key = login.credential.key();
            let shared = self.logins.get_mut(&key).expect("a login stays as long as one of its watches");
            shared.watches.remove(&watch.id);
            if shared.watches.is_empty() {
                self.logins.remove(&key);
                self.rows.remove(&login.id);
            }
        }
    }

    pub(super) fn size(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn contains(&self, id: CheckId) -> bool {
        self.rows.contains_key(&id)
    }

    /// The checks of a part whose results are not current. The caller has to run them.
    pub(super) fn take_outdated(&mut self, part: u64) -> Vec<Check> {
        let now = Now::read();
        let ids = CheckId { part, number: 0 }..=CheckId { part, number: u64::MAX };

        let mut outdated = Vec::new();
        for (_, row) in self.rows.range_mut(ids) {
            if !row.validity.is_current(now) {
                row.validity = Validity::lasting(RUNNING_MAX);
                outdated.push(row.check.clone());
            }
        }
        outdated
    }

    /// Stores the validity of a result, unless the check was removed meanwhile.
    pub(super) fn set_validity(&mut self, id: CheckId, validity: Validity) {
        if let Some(row) = self.rows.get_mut(&id) {
            row.validity = validity;
        }
    }

    /// The open watches that need a check.
    pub(super) fn watches_of(&self, check: &Check) -> Vec<Arc<Watch>> {
        // A later login can have the key of one that was removed.
        if !self.contains(check.id()) {
            return Vec::new();
        }

        match check {
            Check::Right(watch) => vec![Arc::clone(watch)],
            Check::Credential(login) => {
                let ids = self.logins[&login.credential.key()].watches.iter();
                ids.filter_map(|id| self.rows[id].check.watch()).cloned().collect()
            }
        }
    }
}
