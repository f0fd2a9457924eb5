//! Repair of ClusterIPs: creates missing IPAddress objects of Services, and deletes those of which no Service
//! has the address.

use super::RepairOutcome;
use pintle_catalog::strategy::service_allocation::allocated_cluster_ips;
use pintle_handlers::allocator::{Owner, ip_address, is_managed, parent};
use pintle_handlers::{Server, all_objects, loopback};
use pintle_meta::net::Cidr;
use pintle_meta::time::Time;
use pintle_meta::{Object, Status, Value};
use pintle_retry::LogLimit;
use pintle_watchcache::Freshness;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Required changes.
#[derive(Debug, Default)]
struct Plan<'a> {
    missing: Vec<Missing<'a>>,
    /// Leaked objects: no Service has their address.
    leaked: Vec<&'a Value>,
    /// Whether there are unused objects too new to count as leaked: their Service may be about to be created.
    has_recent: bool,
}

/// A ClusterIP of a Service that has no valid IPAddress object.
#[derive(Debug)]
struct Missing<'a> {
    service: Owner,
    address: IpAddr,
    /// The object that has to make room, if there is one.
    invalid: Option<&'a Value>,
}

/// Compares Services with IPAddress objects, and repairs the objects.
pub(super) async fn repair(server: &Arc<Server>, leaked_before: i64) -> Result<RepairOutcome, Status> {
    let served = server.served();
    let Some(endpoint) = served.preferred("networking.k8s.io", "ipaddresses") else {
        return Ok(RepairOutcome::Consistent);
    };
    let Some(services) = served.preferred("", "services") else { return Ok(RepairOutcome::Consistent) };

    // In this order, so that the address of a Service that is created in between does not look leaked.
    let addresses = all_objects(server, &endpoint, Freshness::Latest).await?;
    let services = all_objects(server, &services, Freshness::Latest).await?;
    let plan = Plan::of(&services, &addresses, leaked_before);
    if let Some(ranges) = served.preferred("networking.k8s.io", "servicecidrs") {
        report_outside_of_ranges(&services, &all_objects(server, &ranges, Freshness::Latest).await?);
    }

    for Missing { service, address, invalid } in &plan.missing {
        if let Some(invalid) = invalid {
            loopback::delete(server, &endpoint, invalid).await?;
        }
        match loopback::create(server, &endpoint, ip_address(service, *address)).await {
            Ok(_) => {
                tracing::warn!(%service, %address, "ClusterIP of a Service was not allocated; allocated it")
            }
            // The Service was just created, or another API server repairs the same object.
            Err(status) if status.code == 409 => {}
            Err(status) => return Err(status),
        }
    }

    for leaked in &plan.leaked {
        loopback::delete(server, &endpoint, leaked).await?;
        tracing::warn!(address = leaked.name(), "leaked ClusterIP released: no Service has it");
    }

    Ok(if plan.has_recent { RepairOutcome::PossibleLeaks } else { RepairOutcome::Consistent })
}

fn report_outside_of_ranges(services: &[Value], ranges: &[Value]) {
    static LINES: LogLimit = LogLimit::new(Duration::from_secs(60 * 60));
    let ranges: Vec<Cidr> =
        ranges.iter().flat_map(|range| range.texts_at(&["spec", "cidrs"])).filter_map(Cidr::parse).collect();
    // The default ServiceCIDR is about to be created.
    if ranges.is_empty() {
        return;
    }

    for service in services {
        for address in allocated_cluster_ips(service) {
            let contains = |range: &Cidr| {
                range.is_ipv6() == address.is_ipv6()
                    && Cidr { address, ..*range }.network() == range.network()
            };
            if !ranges.iter().any(contains) && LINES.is_due(address) {
                tracing::warn!(service = %Owner::of(service), %address, "ClusterIP is not within any ServiceCIDR; please recreate the Service");
            }
        }
    }
}

impl<'a> Plan<'a> {
    fn of(services: &[Value], addresses: &'a [Value], leaked_before: i64) -> Plan<'a> {
        let allocated: HashMap<&str, &Value> =
            addresses.iter().map(|address| (address.name(), address)).collect();

        let mut held: Vec<(IpAddr, Owner)> = Vec::new();
        for service in services {
            for address in allocated_cluster_ips(service) {
                held.push((address, Owner::of(service)));
            }
        }

        let needed: HashSet<(String, &Owner)> =
            held.iter().map(|(address, owner)| (address.to_string(), owner)).collect();
        let is_used = |object: &Value| {
            parent(object).is_some_and(|owner| needed.contains(&(object.name().to_owned(), &owner)))
        };

        let mut plan = Plan::default();
        for (address, service) in &held {
            let object = allocated.get(address.to_string().as_str()).copied();

            if let Some(object) = object
                && is_used(object)
            {
                if parent(object).as_ref() != Some(service) {
                    tracing::error!(
                        %service, %address,
                        "ClusterIP is assigned to two Services; please recreate one"
                    );
                    continue;
                }
                if is_managed(object) {
                    continue;
                }
            }

            plan.missing.push(Missing { service: service.clone(), address: *address, invalid: object });
        }

        for object in addresses.iter().filter(|object| is_managed(object) && !is_used(object)) {
            if plan.replaces(object) {
                continue;
            }

            let created_at = Time::parse(object.meta_text("creationTimestamp")).map_or(0, |time| time.unix());
            if created_at < leaked_before {
                plan.leaked.push(object);
            } else {
                plan.has_recent = true;
            }
        }
        plan
    }

    fn replaces(&self, object: &Value) -> bool {
        self.missing.iter().filter_map(|missing| missing.invalid).any(|invalid| std::ptr::eq(invalid, object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::ObjectMut;
    use pintle_meta::value::parse;

    fn service(name: &str, spec: &str) -> Value {
        let metadata = Value::from([("namespace", "ns".into()), ("name", name.into())]);
        Value::from([("metadata", metadata), ("spec", parse(spec.as_bytes()).unwrap())])
    }

    fn address(owner: &str, address: &str, created_at: i64) -> Value {
        let owner = Owner { namespace: "ns".into(), name: owner.into() };
        let mut object = ip_address(&owner, address.parse().unwrap());
        object.set_meta("creationTimestamp", Time::from_unix(created_at).to_string());
        object
    }

    #[test]
    fn missing_addresses_are_allocated_and_leaked_ones_released() {
        let services = [
            service("fine", r#"{"clusterIPs":["10.0.0.1"]}"#),
            service("lacks", r#"{"clusterIPs":["10.0.0.2","fd00::2"]}"#),
            service("robbed", r#"{"clusterIPs":["10.0.0.3"]}"#),
            service("twin", r#"{"clusterIPs":["10.0.0.1"]}"#),
            service("headless", r#"{"clusterIPs":["None"]}"#),
            service("elsewhere", r#"{"type":"ExternalName"}"#),
        ];
        let mut foreign = address("gone", "10.0.0.9", 10);
        foreign.remove_meta("labels");
        let addresses = [
            address("fine", "10.0.0.1", 10),
            address("lacks", "fd00::2", 10),
            address("nobody", "10.0.0.3", 10),
            address("gone", "10.0.0.4", 10),
            address("fine", "10.0.0.5", 10),
            address("coming", "10.0.0.6", 1000),
            foreign,
        ];

        let plan = Plan::of(&services, &addresses, 500);
        let missing: Vec<String> = plan
            .missing
            .iter()
            .map(|missing| format!("{} {} {}", missing.service, missing.address, missing.invalid.is_some()))
            .collect();
        assert_eq!(missing, ["ns/lacks 10.0.0.2 false", "ns/robbed 10.0.0.3 true"]);
        assert!(plan.leaked.iter().map(|leaked| leaked.name()).eq(["10.0.0.4", "10.0.0.5"]));
        assert!(plan.has_recent);
    }
}
