//! What the clients share, and their random choices: names, selectors, API versions, encodings and sizes.

use crate::client::{Client, Request, padding};
use crate::history::Call;
use crate::scenarios::objects::draft::Draft;
use crate::scenarios::objects::kind::{Endpoint, Kind, SECOND_SUFFIX, Scope};
use crate::scenarios::objects::object::{COLORS, Object, PHASES, RESTING_COLOR, round_of};
use crate::scenarios::objects::selector::{Requirement, Selector};
use parking_lot::Mutex;
use rand::Rng;
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Number of requests for single objects in a round.
const ROUND_LENGTH: u64 = 250;

/// Number of names in a round, apart from generated ones.
const NAMES: u64 = 4;

/// Number of nodes that get the Pods of the rounds.
const BUSY_NODES: usize = 2;

/// One of this many writes is large, if any are.
const LARGE_ONE_IN: u32 = 100;

/// Number of sizes of large objects, each half of the one before. From 320 KiB down to 20, they lie on both sides
/// of the sizes at which Pintle tracks a shared event (16 KiB), splits a stored value (32), treats a write as long
/// work (64), streams a list (128), and fills the window of a request (256).
const SIZES: u32 = 5;

/// Number of resting objects that are listed in the time of one pause, on average. It bounds the history.
const LISTED_PER_PAUSE: usize = 20;

#[derive(Debug)]
pub(super) struct Pool {
    pub(super) kind: Kind,
    /// One for each API version. The first is always served.
    endpoints: Vec<Endpoint>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    tokens: u64,
    /// Number of drafts for the objects of rounds.
    busy_drafts: u64,
    /// The latest response for each name of this round, as the source of preconditions.
    objects: BTreeMap<String, Object>,
    newest_version: u64,
    /// Time before which no list has all resting objects.
    next_long_list: Option<Instant>,
}

impl Pool {
    pub(super) fn new(kind: Kind, endpoints: Vec<Endpoint>) -> Pool {
        Pool { kind, endpoints, state: Mutex::default() }
    }

    pub(super) fn served_endpoint(&self) -> &Endpoint {
        &self.endpoints[0]
    }

    fn random_endpoint(&self, client: &mut Client) -> &Endpoint {
        &self.endpoints[client.random.random_range(0..self.endpoints.len())]
    }

    /// Where to list or watch.
    pub(super) fn path_for(&self, client: &mut Client, selector: &Selector) -> String {
        self.random_endpoint(client).collection_in(selector.scope)
    }

    /// The request in a random encoding.
    pub(super) fn encode(&self, client: &mut Client, request: Request) -> Request {
        if self.kind.has_protobuf() && client.random.random() { request.in_protobuf() } else { request }
    }

    /// Sends the request once, in a random encoding.
    pub(super) async fn send(&self, client: &mut Client, request: Request) -> Call {
        let request = self.encode(client, request);

        client.send(request).await
    }

    pub(super) fn round(&self) -> u64 {
        self.state.lock().busy_drafts / ROUND_LENGTH
    }

    pub(super) fn newest_version(&self) -> u64 {
        self.state.lock().newest_version
    }

    pub(super) fn random_name(&self, client: &mut Client) -> String {
        let is_in_second_namespace = client.options().has_all_selectors && client.random.random();
        let suffix = if is_in_second_namespace { SECOND_SUFFIX } else { "" };

        format!("round{}-{}{suffix}", self.round(), client.random.random_range(0..NAMES))
    }

    /// A node that no cluster has, and no other workload uses.
    pub(super) fn node(&self, index: usize) -> String {
        format!("node-{index}.{}.invalid", self.served_endpoint().namespace)
    }

    pub(super) fn random_node(&self, client: &mut Client) -> String {
        self.node(client.random.random_range(0..BUSY_NODES))
    }

    /// The Pods of one node, in all namespaces.
    pub(super) fn kubelet_selector(&self, client: &mut Client) -> Selector {
        let node = Some(Requirement::Is(self.random_node(client)));

        Selector { scope: Scope::All, node, ..Selector::default() }
    }

    /// One selector for each way in which Pintle looks up or filters objects, apart from the Pods of one node and
    /// all objects of the first namespace, which every workload watches.
    pub(super) fn all_selectors(&self) -> Vec<Selector> {
        let is = |value: &str| Some(Requirement::Is(value.to_owned()));
        let is_not = |value: &str| Some(Requirement::IsNot(value.to_owned()));
        let within = |scope| Selector { scope, ..Selector::default() };

        let mut selectors = vec![
            within(Scope::All),
            within(Scope::Second),
            Selector { is_only_metadata: true, ..within(Scope::All) },
            Selector { name: is("round0-0"), ..within(Scope::First) },
            Selector { name: is(&format!("round0-1{SECOND_SUFFIX}")), ..within(Scope::All) },
            Selector { color: is(COLORS[0]), ..within(Scope::All) },
            Selector { color: is_not(COLORS[0]), ..within(Scope::Second) },
            Selector { color: Some(Requirement::In(COLORS.map(str::to_owned).into())), ..within(Scope::All) },
        ];
        if self.kind == Kind::Pod {
            let pending = Selector { phase: is(PHASES[0]), ..within(Scope::All) };
            selectors.extend([
                Selector { node: is(&self.node(0)), ..within(Scope::First) },
                Selector { node: is(&self.node(1)), color: is(COLORS[1]), ..within(Scope::All) },
                Selector { color: is_not(COLORS[1]), is_only_metadata: true, ..pending.clone() },
                pending,
            ]);
        }
        selectors
    }

    /// A selector with at least one requirement.
    pub(super) fn random_selector(&self, client: &mut Client) -> Selector {
        let color = random_color(client).to_owned();
        let name = self.random_name(client);
        let mut selector = Selector::default();

        let choices = if self.kind == Kind::Pod { 16 } else { 7 };
        match client.random.random_range(0..choices) {
            0 | 1 => selector.color = Some(Requirement::Is(color)),
            2 => selector.color = Some(Requirement::IsNot(color)),
            3 => selector.color = Some(Requirement::In(vec![color, RESTING_COLOR.to_owned()])),
            4 => selector.name = Some(Requirement::Is(name)),
            5 => selector.name = Some(Requirement::IsNot(name)),
            6 => {
                selector.color = Some(Requirement::Is(color));
                selector.name = Some(Requirement::IsNot(name));
            }
            // A scheduler's view, which a Pod leaves when it is bound.
            7 | 8 => selector.node = Some(Requirement::Is(String::new())),
            9 => selector = Selector { color: Some(Requirement::Is(color)), ..self.kubelet_selector(client) },
            _ => selector = self.kubelet_selector(client),
        }
        selector
    }

    /// The selector for a list. Mostly it is changed to leave out the resting objects.
    pub(super) fn affordable(&self, client: &mut Client, selector: &Selector) -> Selector {
        let resting = client.options().resting_objects;
        if resting == 0 || !selects_many(selector) {
            return selector.clone();
        }

        let now = Instant::now();
        let mut state = self.state.lock();
        if state.next_long_list.is_none_or(|next| next <= now) {
            let pauses = resting as f64 / LISTED_PER_PAUSE as f64;
            state.next_long_list = Some(now + client.options().pause.mul_f64(pauses));
            return selector.clone();
        }

        let color = if client.random.random() {
            Requirement::In(COLORS.map(str::to_owned).into())
        } else {
            Requirement::IsNot(RESTING_COLOR.to_owned())
        };
        Selector { color: Some(color), ..selector.clone() }
    }

    /// The content of one write, with a new token.
    pub(super) fn draft(&self, client: &mut Client, name: String, color: &'static str) -> Draft {
        let endpoint = self.random_endpoint(client).clone();
        let padding = self.random_padding(client);

        let mut state = self.state.lock();
        state.tokens += 1;
        if round_of(&name).is_some() {
            state.busy_drafts += 1;
        }
        Draft { endpoint, name, color, token: format!("w{}", state.tokens), padding }
    }

    fn random_padding(&self, client: &mut Client) -> Option<String> {
        let largest = client.options().max_object_bytes;
        if largest == 0 {
            return None;
        }
        if !client.random.random_ratio(1, LARGE_ONE_IN) {
            return Some(String::new());
        }

        let bytes = largest >> client.random.random_range(0..SIZES);
        Some(padding(&mut client.random, bytes.min(self.kind.max_padding())))
    }

    pub(super) fn last_seen(&self, name: &str) -> Option<Object> {
        self.state.lock().objects.get(name).cloned()
    }

    pub(super) fn remember(&self, object: Object) {
        let round = self.round();
        let mut state = self.state.lock();

        state.newest_version = state.newest_version.max(object.version);
        state.objects.insert(object.name.clone(), object);
        state.objects.retain(|name, _| round_of(name) == Some(round));
    }

    pub(super) fn forget(&self, name: &str) {
        self.state.lock().objects.remove(name);
    }
}

/// Whether it selects most resting objects.
pub(super) fn selects_many(selector: &Selector) -> bool {
    selector.matches_color(RESTING_COLOR)
        && selector.node.is_none()
        && !matches!(selector.name, Some(Requirement::Is(_)))
}

pub(super) fn random_color(client: &mut Client) -> &'static str {
    COLORS[client.random.random_range(0..COLORS.len())]
}
