//! Contents of the Endpoints and the EndpointSlice `kubernetes`.

use pintle_meta::{Object, ObjectMut, Value};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Namespace and name of the Service, its Endpoints and its EndpointSlice.
const NAMESPACE: &str = "default";
const NAME: &str = "kubernetes";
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

/// What happens to a port that differs from the server's. All API servers have the same port; if it is
/// changed, those that start last are right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ports {
    Replace,
    Keep,
}

impl Addresses<'_> {
    /// The addresses, in the order of their text.
    fn of(self, present: &[&str]) -> Vec<String> {
        match self {
            Addresses::All(addresses) => addresses.to_vec(),
            Addresses::With(own, count) => {
                with_own(present, own, count).into_iter().map(str::to_owned).collect()
            }
            Addresses::Without(own) => {
                present.iter().copied().filter(|address| *address != own).map(str::to_owned).collect()
            }
        }
    }
}

/// `present` and `own`, but no more than `count` addresses.
fn with_own<'a>(present: &[&'a str], own: &'a str, count: usize) -> Vec<&'a str> {
    if present.contains(&own) && present.len() <= count {
        return present.to_vec();
    }

    let sorted: BTreeSet<&str> = present.iter().copied().chain([own]).collect();
    let mut all = Vec::from_iter(sorted);

    // Removes those after the own one, then those at the beginning. If all servers do that, the addresses of
    // servers that are gone are removed in the end.
    while all.len() > count.max(1) {
        let own_index = all.iter().position(|address| *address == own).unwrap_or_default();
        all.remove((own_index + 1) % all.len());
    }
    all
}

/// Object with only the name of the Service, of any kind.
pub(super) fn named() -> Value {
    let mut object = Value::map();
    object.set_meta("name", NAME);
    object.set_meta("namespace", NAMESPACE);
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
    let subset = match object.items_at(&["subsets"]) {
        [subset] => subset,
        _ => &Value::Null,
    };
    let wanted = required.of(&addresses(subset));
    let wanted_addresses = address_list(subset, &wanted);
    let wanted_ports = match subset.get("ports") {
        Some(present) if ports == Ports::Keep => present.clone(),
        _ => port_list(port),
    };

    if wanted.is_empty() {
        object.take_at(&["subsets"]);
    } else if let Some(slot) = object.entry_at(&["subsets"]) {
        let subset = Value::from([("addresses", wanted_addresses), ("ports", wanted_ports)]);
        *slot = [subset].into_iter().collect();
    }

    if found == Some(&object) { None } else { Some(object) }
}

/// The list of `subset` stays if it has the wanted addresses in any order, so that two kinds of API servers
/// don't overwrite each other.
fn address_list(subset: &Value, wanted: &[String]) -> Value {
    let present = addresses(subset);
    let wanted_set: BTreeSet<&str> = wanted.iter().map(String::as_str).collect();
    let is_same = present.len() == wanted.len() && BTreeSet::from_iter(present) == wanted_set;
    if is_same && let Some(list) = subset.get("addresses") {
        return list.clone();
    }

    wanted.iter().map(|ip| Value::from([("ip", ip.as_str().into())])).collect()
}

fn port_list(port: u16) -> Value {
    let https =
        Value::from([("name", "https".into()), ("port", i64::from(port).into()), ("protocol", "TCP".into())]);
    [https].into_iter().collect()
}

fn addresses(subset: &Value) -> Vec<&str> {
    subset.items_at(&["addresses"]).iter().map(|address| address.text_at(&["ip"])).collect()
}

/// EndpointSlice with the addresses and ports of the Endpoints.
///
/// Upstream: reconcilers.endpointSliceFromEndpoints
pub(super) fn slice(endpoints: &Value) -> Value {
    let subset = endpoints.items_at(&["subsets"]).first().unwrap_or(&Value::Null);
    let mut addresses = addresses(subset);

    // A slice has one type of address. IPv4 is preferred.
    let is_ipv6 = |address: &&str| address.parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6());
    let has_only_ipv6 = !addresses.is_empty() && addresses.iter().all(is_ipv6);
    addresses.retain(|address| is_ipv6(address) == has_only_ipv6);
    let address_type = if has_only_ipv6 { "IPv6" } else { "IPv4" };

    let mut slice = named();
    slice.set_meta("labels", Value::from([(SERVICE_NAME, endpoints.name().into())]));
    for (member, value) in [
        ("addressType", address_type.into()),
        ("endpoints", addresses.into_iter().map(slice_endpoint).collect()),
        ("ports", subset.items_at(&["ports"]).iter().map(slice_port).collect()),
    ] {
        if let Some(slot) = slice.entry_at(&[member]) {
            *slot = value;
        }
    }
    slice
}

fn slice_endpoint(address: &str) -> Value {
    let addresses = [Value::from(address)].into_iter().collect();
    Value::from([("addresses", addresses), ("conditions", Value::from([("ready", true.into())]))])
}

fn slice_port(port: &Value) -> Value {
    Value::from(["name", "protocol", "port"].map(|member| (member, port[member].clone())))
}

/// `found` with the contents of `wanted`; `None` if it has them already.
pub(super) fn updated_slice(found: &Value, wanted: &Value) -> Option<Value> {
    let parts: [&[&str]; 3] = [&["metadata", "labels"], &["endpoints"], &["ports"]];
    let is_empty = |value: Option<&Value>| value.is_none_or(Value::is_empty);
    let is_same = |part: &&[&str]| {
        let present = found.at(part);
        let required = wanted.at(part);
        present == required || (is_empty(present) && is_empty(required))
    };
    if parts.iter().all(is_same) {
        return None;
    }

    let mut slice = found.clone();
    for part in parts {
        if let Some(slot) = slice.entry_at(part)
            && let Some(value) = wanted.at(part)
        {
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
        let labels = Value::from([(SKIP_MIRROR, "true".into())]);
        let metadata =
            Value::from([("name", "kubernetes".into()), ("namespace", "default".into()), ("labels", labels)]);
        Value::from([("metadata", metadata), ("subsets", parse(subsets.as_bytes()).unwrap())])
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
