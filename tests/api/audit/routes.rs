//! Every route that discovery lists is audited.

use super::{Audited, stages};
use pintle_tests::{Protocol, TOKEN};

/// Subresources whose requests are long-running, besides watches.
const LONG_RUNNING: [&str; 5] = ["attach", "exec", "log", "portforward", "proxy"];

#[tokio::test]
async fn every_route_has_one_event_for_each_stage() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let routes = audited.server.routes().await;
    assert!(routes.len() > 500, "{}", routes.len());

    let mut connection = audited.server.connect(Protocol::H2).await;
    for (index, route) in routes.iter().enumerate() {
        let id = format!("route-{index}");
        connection.send(route.request(&[("authorization", TOKEN), ("audit-id", &id)])).await.unwrap();
    }

    // A stream ends without a wait for its last event. The shutdown writes all.
    drop(connection);
    audited.server.stop().await;

    let log = std::fs::read_to_string(audited.directory.path().join("audit.log")).unwrap();
    let mut events = std::collections::HashMap::<String, Vec<_>>::new();
    for line in log.lines() {
        let event = pintle_meta::value::parse(line.as_bytes()).unwrap();
        events.entry(event.text_at(&["auditID"]).to_owned()).or_default().push(event);
    }

    for (index, route) in routes.iter().enumerate() {
        let events = events.get(&format!("route-{index}")).unwrap_or_else(|| panic!("no event of {route:?}"));
        let subresource = route.resource.split('/').nth(1).unwrap_or_default();
        let is_long = route.verb == "watch" || LONG_RUNNING.contains(&subresource);
        let wanted: &[&str] = if is_long {
            &["RequestReceived", "ResponseStarted", "ResponseComplete"]
        } else {
            &["RequestReceived", "ResponseComplete"]
        };
        assert_eq!(stages(events), wanted, "{route:?}");

        let last = events.last().unwrap();
        assert_eq!(last.text_at(&["requestURI"]), route.target);
        if !route.verb.is_empty() {
            assert_eq!(last.text_at(&["verb"]), route.verb, "{route:?}");
            let reference = ["resource", "subresource"].map(|name| last.text_at(&["objectRef", name]));
            assert_eq!(reference.join("/").trim_end_matches('/'), route.resource);
        }
    }
}
