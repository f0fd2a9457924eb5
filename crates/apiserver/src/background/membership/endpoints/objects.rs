//! Contents of the Endpoints and the EndpointSlice `kubernetes`.

use pintle_meta::{Object, ObjectMut, Value};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Namespace and name of the Service, its Endpoints and its EndpointSlice.
const NAMED: (&str, &str) = ("default", "kubernetes");
/// Label that keeps the controller manager from making EndpointSlices of the Endpoints.
const SKIP_MIRROR: &str = "endpointslice.kubernetes.io/skip-mirror";
/// Label with the name of the Service.
const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// Required addresses.
#[derive(Clone, Copy, Debug)]
pub(super) enum Addresses<'a> {
    /// Exactly these.
    All(&'a [String]),
    /// The present ones and this one, but no more than a number.
    With(&'a str, usize),
    /// The present ones without this one.
    Without(&'a str),
}

/// What happens to a port that differs from the server's. All API servers have the same port; if it is changed, those
/// that start last are right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ports {
    /// It is replaced.
    Replace,
    /// It stays.
    Keep,
}

impl Addresses<'_> {
    /// The addresses, in the order of their text.
    fn of(self, present: &[&str]) -> Vec<String> {
        let owned =
            |addresses: &mut dyn Iterator<Item = &&str>| addresses.map(|text| (*text).to_owned()).collect();
        match self {
            Addresses::All(addresses) => addresses.to_vec(),
            Addresses::Without(own) => owned(&mut present.iter().filter(|address| **address != own)),
            Addresses::With(own, count) => {
                if present.contains(&own) && present.len() <= count {
                    return owned(&mut present.iter());
                }
                let mut all: Vec<&str> =
                    present.iter().copied().chain([own]).collect::<BTreeSet<_>>().into_iter().collect();
                // Removes those after the own one, then those at the beginning. If all servers do that, the addresses of
                // servers that are gone are removed in the end.
                while all.len() > count.max(1) {
                    let at = all.iter().position(|address| *address == own).unwrap_or_default();
                    all.remove((at + 1) % all.len());
                }
                owned(&mut all.iter())
            }
        }
    }
}

/// Object with only the name of the Service, of any kind.
pub(super) fn named() -> Value {
    let (namespace, name) = NAMED;
    let mut object = Value::map();
    object.set_meta("name", name);
    object.set_meta("namespace", namespace);
    object
}

/// Endpoints with the required addresses; `None` if `found` has them already.
///
/// Upstream: leaseEndpointReconciler.doReconcile
pub(super) fn endpoints(
    found: Option<&Value>,
    required: Addresses<'_>,
    port: u16,
    ports: Ports,
) -> Option<Value> {
    let mut object = found.cloned().unwrap_or_else(named);
    if let Some(label) = object.entry_at(&["metadata", "labels", SKIP_MIRROR]) {
        *label = "true".into();
    }
    // More than one subset is not ours; everything is written again.
    let subset = match object.get("subsets").and_then(Value::as_list).map(|subsets| &**subsets) {
        Some([subset]) => Some(subset),
        _ => None,
    };
    let present: Vec<&str> =
        subset.map(|subset| addresses(subset, "addresses").collect()).unwrap_or_default();
    let wanted = required.of(&present);
    let is_same = present.len() == wanted.len()
        && present.iter().copied().collect::<BTreeSet<_>>() == wanted.iter().map(String::as_str).collect();
    // Any order is right, so that two kinds of API servers don't overwrite each other.
    let same = subset.filter(|_| is_same).and_then(|subset| subset.get("addresses")).cloned();
    let wanted_addresses =
        same.unwrap_or_else(|| wanted.iter().map(|ip| Value::from([("ip", ip.as_str().into())])).collect());
    let present_ports = subset.and_then(|subset| subset.get("ports")).filter(|_| ports == Ports::Keep);
    let wanted_ports = present_ports.cloned().unwrap_or_else(|| {
        let port = [("name", "https".into()), ("port", i64::from(port).into()), ("protocol", "TCP".into())];
        [Value::from(port)].into_iter().collect()
    });
    if wanted.is_empty() {
        object.take_at(&["subsets"]);
    } else if let Some(slot) = object.entry_at(&["subsets"]) {
        let subset = Value::from([("addresses", wanted_addresses), ("ports", wanted_ports)]);
        *slot = [subset].into_iter().collect();
    }
    (found != Some(&object)).then_some(object)
}

fn addresses<'a>(subset: &'a Value, member: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let addresses = subset.get(member).and_then(Value::as_list);
    addresses.into_iter().flat_map(|list| list.iter()).map(|address| address.text_at(&["ip"]))
}

/// EndpointSlice with the addresses and ports of the Endpoints.
///
/// Upstream: reconcilers.endpointSliceFromEndpoints
pub(super) fn slice(endpoints: &Value) -> Value {
    let subset = endpoints.get("subsets").and_then(Value::as_list).and_then(|subsets| subsets.first());
    let all: Vec<&str> = subset.map(|subset| addresses(subset, "addresses").collect()).unwrap_or_default();
    let is_ipv6 = |address: &str| address.parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6());
    // A slice has one type of address. IPv4 is preferred.
    let has_ipv6 = !all.is_empty() && all.iter().all(|address| is_ipv6(address));
    let endpoint = |address: &&str| {
        let addresses = [Value::from(*address)].into_iter().collect();
        Value::from([("addresses", addresses), ("conditions", Value::from([("ready", true.into())]))])
    };
    let listed: Value = all.iter().filter(|address| is_ipv6(address) == has_ipv6).map(endpoint).collect();
    let port = |port: &Value| {
        let member = |name| port.get(name).cloned().unwrap_or(Value::Null);
        Value::from(["name", "protocol", "port"].map(|name| (name, member(name))))
    };
    let ports = subset.and_then(|subset| subset.get("ports")).and_then(Value::as_list);
    let mut slice = named();
    slice.set_meta("labels", Value::from([(SERVICE_NAME, endpoints.name().into())]));
    for (member, value) in [
        ("addressType", if has_ipv6 { "IPv6" } else { "IPv4" }.into()),
        ("endpoints", listed),
        ("ports", ports.into_iter().flat_map(|ports| ports.iter()).map(port).collect()),
    ] {
        if let Some(slot) = slice.entry_at(&[member]) {
            *slot = value;
        }
    }
    slice
}

/// `found` with the contents of `wanted`; `None` if it has them already.
pub(super) fn updated_slice(found: &Value, wanted: &Value) -> Option<Value> {
    let parts: [&[&str]; 3] = [&["metadata", "labels"], &["endpoints"], &["ports"]];
    let is_empty = |value: Option<&Value>| value.is_none_or(Value::is_empty);
    let is_same = |part: &&[&str]| {
        let (have, want) = (found.at(part), wanted.at(part));
        have == want || (is_empty(have) && is_empty(want))
    };
    if parts.iter().all(is_same) {
        return None;
    }
    let mut slice = found.clone();
    for part in parts {
        if let (Some(slot), Some(value)) = (slice.entry_at(part), wanted.at(part)) {
            *slot = value.clone();
        }
    }
    Some(slice)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    fn text(value: &Value) -> String {
        String::from_utf8(to_json(value)).unwrap()
    }

    /// Endpoints with these subsets, as they are stored.
    fn found(subsets: &str) -> Value {
        let object = format!(
            r#"{{"metadata":{{"name":"kubernetes","namespace":"default","labels":{{"{SKIP_MIRROR}":"true"}}}},"subsets":{subsets}}}"#
        );
        parse(object.as_bytes()).unwrap()
    }

    fn strings(addresses: &[&str]) -> Vec<String> {
        addresses.iter().map(|address| (*address).to_owned()).collect()
    }

    #[test]
    fn endpoints_have_all_addresses_and_the_port() {
        let all = strings(&["192.0.2.1", "192.0.2.2"]);
        let made = endpoints(None, Addresses::All(&all), 6443, Ports::Keep).unwrap();
        let expected = r#"[{"addresses":[{"ip":"192.0.2.1"},{"ip":"192.0.2.2"}],"ports":[{"name":"https","port":6443,"protocol":"TCP"}]}]"#;
        assert_eq!(made, found(expected));
        assert_eq!(endpoints(Some(&made), Addresses::All(&all), 6443, Ports::Replace), None);
        // Another order is no difference, and neither is another port after the start.
        let reversed = strings(&["192.0.2.2", "192.0.2.1"]);
        assert_eq!(endpoints(Some(&made), Addresses::All(&reversed), 443, Ports::Keep), None);
        let moved = endpoints(Some(&made), Addresses::All(&all), 443, Ports::Replace).unwrap();
        assert!(text(&moved).contains(r#""port":443"#));
        let fewer = endpoints(Some(&made), Addresses::All(&all[1..]), 6443, Ports::Keep).unwrap();
        assert!(!text(&fewer).contains("192.0.2.1"));
        let none = endpoints(Some(&made), Addresses::All(&[]), 6443, Ports::Keep).unwrap();
        assert_eq!(none.get("subsets"), None);
        assert_eq!(endpoints(Some(&none), Addresses::All(&[]), 6443, Ports::Keep), None);
    }

    #[test]
    fn foreign_contents_are_replaced() {
        let all = strings(&["192.0.2.1"]);
        let mine = endpoints(None, Addresses::All(&all), 6443, Ports::Keep).unwrap();
        for foreign in [
            "[]",
            r#"[{"addresses":[{"ip":"192.0.2.1"}]},{"addresses":[{"ip":"192.0.2.9"}]}]"#,
            r#"[{"addresses":[{"ip":"192.0.2.1"},{"ip":"192.0.2.1"}]}]"#,
        ] {
            let made = endpoints(Some(&found(foreign)), Addresses::All(&all), 6443, Ports::Keep);
            assert_eq!(made.as_ref(), Some(&mine), "{foreign}");
        }
        let mut mirrored = mine.clone();
        mirrored.remove_meta("labels");
        assert_eq!(endpoints(Some(&mirrored), Addresses::All(&all), 6443, Ports::Keep), Some(mine));
    }

    #[test]
    fn own_address_is_added_up_to_the_count() {
        let with = |present: &[&str], own, count| Addresses::With(own, count).of(present);
        assert_eq!(with(&[], "b", 1), ["b"]);
        assert_eq!(with(&["a", "c"], "b", 3), ["a", "b", "c"]);
        assert_eq!(with(&["c", "b"], "b", 2), ["c", "b"]);
        // The next one in order goes first, then the first one.
        assert_eq!(with(&["a", "c", "d"], "b", 3), ["a", "b", "d"]);
        assert_eq!(with(&["a", "b"], "c", 2), ["b", "c"]);
        assert_eq!(Addresses::Without("b").of(&["a", "b"]), ["a"]);
    }

    #[test]
    fn slice_has_the_contents_of_the_endpoints() {
        let of = |addresses: &[&str]| {
            slice(&endpoints(None, Addresses::All(&strings(addresses)), 6443, Ports::Keep).unwrap())
        };
        let made = of(&["192.0.2.1", "2001:db8::1"]);
        assert_eq!(
            text(&made),
            r#"{"metadata":{"name":"kubernetes","namespace":"default","labels":{"kubernetes.io/service-name":"kubernetes"}},"addressType":"IPv4","endpoints":[{"addresses":["192.0.2.1"],"conditions":{"ready":true}}],"ports":[{"name":"https","protocol":"TCP","port":6443}]}"#
        );
        assert!(
            text(&of(&["2001:db8::1"]))
                .contains(r#""addressType":"IPv6","endpoints":[{"addresses":["2001:db8::1"]"#)
        );
        assert_eq!(updated_slice(&made, &made), None);
        let mut changed = made.clone();
        changed.set_meta("uid", "1");
        let more = of(&["192.0.2.1", "192.0.2.2"]);
        let updated = updated_slice(&changed, &more).unwrap();
        assert_eq!((updated.uid(), updated.get("endpoints")), ("1", more.get("endpoints")));
        let none = of(&[]);
        let emptied = updated_slice(&changed, &none).unwrap();
        assert!(emptied["endpoints"].is_empty() && emptied["ports"].is_empty());
        changed.take_at(&["endpoints"]);
        changed.take_at(&["ports"]);
        assert_eq!(updated_slice(&changed, &none), None);
    }
}
