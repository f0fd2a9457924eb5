//! Impersonation: a client acts as another user, which the `Impersonate-*` headers name.
//!
//! Constrained modes let a client act as a user for some requests only. They are tried first, then the legacy
//! mode, which allows every request. Unlike kube-apiserver, successes are not cached: the decisions are cheap
//! here, and webhooks have a cache of their own.
//!
//! Upstream: impersonation.WithConstrainedImpersonation

mod mode;

#[cfg(test)]
mod tests;

pub use mode::associated_node;

use super::{Attributes, Authorization};
use crate::authentication::Authenticated;
use crate::authentication::trace::describe_user;
use crate::validity::DecisionInputs;
use crate::watches::Grant;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue};
use mode::{MODES, Mode};
use parking_lot::Mutex;
use pintle_config::{FeatureGates, Gate};
use pintle_context::{Received, Sensitivity, Verdict, header_text};
use pintle_identity::{MASTERS, User, unescaped_extra_key};
use pintle_meta::Status;
use pintle_meta::field::go_quote;
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

/// Maximum number of clients whose last mode is remembered. When it is exceeded, all are forgotten.
const CLIENTS_MAX: usize = 10_000;

/// Request with the user as whom it acts. Only [`impersonate`] creates it.
#[derive(Debug)]
pub struct Acting {
    /// Head of the request; its body is not read yet.
    pub received: Box<Received>,
    /// User as whom the request acts.
    pub user: Arc<User>,
    /// `None` unless the request is a watch.
    pub(crate) watch: Option<Box<Grant>>,
    _proof: (),
}

/// The user as whom a client acts, and how it may do so.
#[derive(Debug)]
pub(crate) struct Impersonation {
    /// The user as the headers name it.
    pub(crate) wanted: User,
    /// The modes to try, in their order.
    modes: Vec<Mode>,
}

impl Impersonation {
    /// The user as whom the client of an open watch may act now. `request` has that client.
    pub(crate) async fn recheck(
        &self,
        authorization: &Authorization,
        request: &Attributes<'_>,
    ) -> Option<User> {
        for mode in &self.modes {
            if let Ok(Some(user)) = mode.impersonate(authorization, request, &self.wanted).await {
                return Some(user);
            }
        }
        None
    }
}

/// Mode that each client used last. It is tried first.
#[derive(Debug, Default)]
pub struct LastModes {
    hasher: RandomState,
    modes: Mutex<HashMap<u64, Mode>>,
}

impl LastModes {
    /// The modes to try for a client, in their order.
    fn order(&self, client: &User) -> Vec<Mode> {
        // Their results must not depend on earlier requests: docs/decisions/impersonation-by-masters.md.
        if client.is_in(MASTERS) {
            return vec![Mode::ServiceAccount, Mode::UserInfo, Mode::Legacy];
        }

        let last = self.modes.lock().get(&self.hasher.hash_one(&client.name)).copied();
        let others = MODES.into_iter().filter(|mode| Some(*mode) != last);
        last.into_iter().chain(others).collect()
    }

    fn set(&self, client: &User, mode: Mode) {
        let mut modes = self.modes.lock();
        modes.insert(self.hasher.hash_one(&client.name), mode);
        if modes.len() > CLIENTS_MAX {
            modes.clear();
        }
    }
}

/// The modes to try for a client on a server with these gates.
fn modes(last_modes: &LastModes, client: &User, gates: FeatureGates) -> Vec<Mode> {
    if gates.is_enabled(Gate::ConstrainedImpersonation) {
        last_modes.order(client)
    } else {
        vec![Mode::Legacy]
    }
}

/// Replaces the user of a request by the one that its headers name.
///
/// # Errors
/// 400 without a user name; 403 if the client may not act as this user for this request.
pub async fn impersonate(
    authorization: &Authorization,
    last_modes: &LastModes,
    gates: FeatureGates,
    request: Authenticated,
) -> Result<Acting, Status> {
    let Authenticated { received, user: client, mut watch, .. } = request;
    let Some(wanted) = wanted_user(&received.head.headers)? else {
        return Ok(Acting { received, user: client, watch, _proof: () });
    };

    let inputs = watch.as_ref().map(|watch| &watch.inputs);
    // Boxed, so that other requests don't reserve memory for it.
    let trying = Box::pin(try_modes(authorization, last_modes, gates, &received, &client, wanted, inputs));
    let (user, impersonation) = trying.await?;

    if let Some(watch) = &mut watch {
        watch.impersonation = Some(Arc::new(impersonation));
    }
    Ok(Acting { received, user: Arc::new(user), watch, _proof: () })
}

/// The user by the first mode that lets `client` act as `wanted`. That mode is the first of the result.
async fn try_modes(
    authorization: &Authorization,
    last_modes: &LastModes,
    gates: FeatureGates,
    received: &Received,
    client: &User,
    wanted: User,
    inputs: Option<&DecisionInputs>,
) -> Result<(User, Impersonation), Status> {
    let attributes = Attributes { inputs, ..Attributes::of_request(client, &received.info) };
    let mut modes = modes(last_modes, client, gates);
    let mut first_rejection = None;

    for position in 0..modes.len() {
        let mode = modes[position];
        match mode.impersonate(authorization, &attributes, &wanted).await {
            Ok(Some(user)) => {
                last_modes.set(client, mode);

                trace(received, &wanted, Ok(&user));
                if let Some(audit) = &received.audit {
                    audit.record_impersonation(&user, mode.constraint());
                }
                modes[..=position].rotate_right(1);
                return Ok((user, Impersonation { wanted, modes }));
            }
            Ok(None) => {}
            Err(status) if first_rejection.is_none() => first_rejection = Some(status),
            Err(_) => {}
        }
    }

    let status = first_rejection.unwrap_or_else(|| Status::internal("all impersonation modes failed"));
    trace(received, &wanted, Err(&status));
    Err(status)
}

/// Whether the client that acts as a user under a constraint may also act as that user without one. A client can have
/// both rights, and then the mode of its request depends only on the one before.
pub(super) fn has_legacy_right<'a>(
    authorization: &'a Authorization,
    attributes: &'a Attributes<'a>,
) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let Some(client) = &attributes.user.impersonator else { return false };
        let Some(constraint) = &client.constraint else { return false };

        let request = Attributes { user: &client.user, ..attributes.clone() };
        matches!(Mode::Legacy.impersonate(authorization, &request, &constraint.requested).await, Ok(Some(_)))
    })
}

/// Records the outcome in the trace of the request.
fn trace(received: &Received, wanted: &User, outcome: Result<&User, &Status>) {
    let tracer = received.stages.tracer();
    let mut step = tracer.report("impersonation", format_args!("act as {}", wanted.name));

    match outcome {
        Ok(user) => {
            tracer.acts_as(&user.name);
            step.verdict(Verdict::Allowed);
            describe_user(&mut step, user);
        }
        Err(status) => {
            step.verdict(Verdict::Rejected);
            // The message about an extra has its value, which may be a token.
            let sensitivity = if wanted.extra.is_empty() { Sensitivity::None } else { Sensitivity::Values };
            step.note(sensitivity, &status.message);
        }
    }
}

const PREFIX: &str = "impersonate-";
const EXTRA_PREFIX: &str = "impersonate-extra-";

/// User that the `Impersonate-*` headers name; `None` without such headers.
///
/// Upstream: impersonation.processImpersonationHeaders
///
/// # Errors
/// 400 if the headers have no user name.
pub fn wanted_user(headers: &HeaderMap) -> Result<Option<User>, Status> {
    if !headers.keys().any(|name| name.as_str().starts_with(PREFIX)) {
        return Ok(None);
    }

    let text = |value: &HeaderValue| header_text(value.as_bytes()).into_owned();
    let first = |name: &str| headers.get(name).map(text).unwrap_or_default();

    let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for name in headers.keys() {
        let Some(key) = name.as_str().strip_prefix(EXTRA_PREFIX) else { continue };
        let values = extra.entry(unescaped_extra_key(key)).or_default();
        values.extend(headers.get_all(name).iter().map(text));
    }

    let user = User {
        name: first("impersonate-user"),
        uid: first("impersonate-uid"),
        groups: headers.get_all("impersonate-group").iter().map(text).collect(),
        extra: extra.into_iter().collect(),
        impersonator: None,
    };

    if !user.name.is_empty() {
        return Ok(Some(user));
    }
    if user.uid.is_empty() && user.groups.is_empty() && user.extra.is_empty() {
        return Ok(None);
    }
    Err(Status::bad_request(format!("requested {} without impersonating a user name", go_user(&user))))
}

/// The user as Go prints it with `%#v`.
fn go_user(user: &User) -> String {
    let name = go_quote(&user.name);
    let uid = go_quote(&user.uid);
    let groups = if user.groups.is_empty() { "[]string(nil)".to_owned() } else { go_slice(&user.groups) };
    let extra = go_map(&user.extra);

    format!("&user.DefaultInfo{{Name:{name}, UID:{uid}, Groups:{groups}, Extra:{extra}}}")
}

fn go_slice(texts: &[String]) -> String {
    let items: Vec<String> = texts.iter().map(|text| go_quote(text)).collect();
    format!("[]string{{{}}}", items.join(", "))
}

fn go_map(extra: &[(String, Vec<String>)]) -> String {
    if extra.is_empty() {
        return "map[string][]string(nil)".to_owned();
    }

    let entries: Vec<String> =
        extra.iter().map(|(key, values)| format!("{}:{}", go_quote(key), go_slice(values))).collect();
    format!("map[string][]string{{{}}}", entries.join(", "))
}
