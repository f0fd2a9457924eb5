//! `/ui`: a web page that shows the server at work. It has no data itself. It gets objects from the API with
//! the rights of its user, and everything else from `/ui/state` and from paths below `/debug`, which need
//! their own rights.

use super::{hidden_names, not_found};
use crate::server::Server;
use aws_lc_rs::digest::{SHA256, digest};
use futures_util::future::try_join_all;
use http::{HeaderValue, Method, header};
use pintle_auth::Authorized;
use pintle_context::UI_PATH;
use pintle_identity::User;
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value, base64};
use pintle_resources::ServedResources;
use pintle_schema::resource::Scope;
use pintle_storage::MemberStatus;
use pintle_transport::{Response, response};
use std::sync::{Arc, LazyLock};

const VIEWS: &str = concat!(
    include_str!("objects/view.html"),
    include_str!("timeline/view.html"),
    include_str!("requests/view.html"),
    include_str!("top/view.html"),
    include_str!("storage/view.html"),
);
const STYLE: &str = concat!(
    include_str!("page.css"),
    include_str!("objects/view.css"),
    include_str!("timeline/view.css"),
    include_str!("requests/view.css"),
    include_str!("top/view.css"),
);
/// One module, so its files share their names. A file uses only those before it.
const SCRIPT: &str = concat!(
    include_str!("common/dom.js"),
    include_str!("common/format.js"),
    include_str!("common/token.js"),
    include_str!("common/api.js"),
    include_str!("common/address.js"),
    include_str!("common/resources.js"),
    include_str!("objects/ages.js"),
    include_str!("objects/managers.js"),
    include_str!("objects/yaml.js"),
    include_str!("objects/load.js"),
    include_str!("objects/history.js"),
    include_str!("objects/pane.js"),
    include_str!("objects/list.js"),
    include_str!("objects/table.js"),
    include_str!("objects/resource-list.js"),
    include_str!("objects/view.js"),
    include_str!("timeline/entries.js"),
    include_str!("timeline/load.js"),
    include_str!("timeline/commands.js"),
    include_str!("timeline/filter.js"),
    include_str!("timeline/items.js"),
    include_str!("timeline/view.js"),
    include_str!("requests/recent.js"),
    include_str!("requests/stages.js"),
    include_str!("requests/list.js"),
    include_str!("top/clients.js"),
    include_str!("top/usage.js"),
    include_str!("top/view.js"),
    include_str!("storage/view.js"),
    include_str!("start.js"),
);

/// One response has the whole page. A browser loads it without credentials, so the server closes the HTTP/2
/// connection after each request, and a request for a second file can be lost.
static PAGE: LazyLock<String> = LazyLock::new(|| {
    let page = include_str!("page.html").replace("<!-- views -->", VIEWS);
    page.replace("/* page.css */", STYLE).replace("/* page.js */", SCRIPT)
});

/// Nothing is loaded from elsewhere, and no text of an object can run as a script.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    let hash = |text: &str| base64::encode(digest(&SHA256, text.as_bytes()).as_ref());
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; connect-src 'self'; img-src data:; \
        base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
        hash(SCRIPT),
        hash(STYLE)
    )
});

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if !matches!(request.received.head.method, Method::GET | Method::HEAD) {
        return Err(Status::method_not_allowed());
    }

    let mut response = match &request.received.info.path[UI_PATH.len()..] {
        "" | "/" => response::bytes(200, "text/html; charset=utf-8", PAGE.as_str()),
        "/state" => response::bytes(200, "application/json", to_json(&state(&server, &request.user).await?)),
        _ => return Ok(not_found()),
    };

    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(&POLICY));
    response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    Ok(response)
}

async fn state(server: &Server, viewer: &User) -> Result<Value, Status> {
    let clusters = try_join_all(server.storage.clusters.iter().map(|(_, storage)| storage.members())).await;
    let clusters = clusters.map_err(|error| Status::service_unavailable(error.to_string()))?;

    Ok(Value::from([
        ("server", server.advertised_address().to_string().into()),
        ("resources", resources(server, &server.served())),
        ("members", clusters.into_iter().flatten().map(member).collect()),
        ("requests", requests(server, viewer).await),
    ]))
}

async fn requests(server: &Server, viewer: &User) -> Value {
    let mut requests = server.monitoring.recent_requests.read().items_at(&[]).to_vec();
    for request in &mut requests {
        let shown =
            hidden_names::in_path(&server.access.authorization, viewer, request.text_at(&["path"])).await;
        if let Some(path) = request.entry_at(&["path"]) {
            *path = shown.into();
        }
    }
    requests.into_iter().collect()
}

/// Each stored resource, in its preferred version.
fn resources(server: &Server, served: &ServedResources) -> Value {
    let described = served.stored().into_iter().map(|(prefix, endpoint)| {
        let view = server.storage.cache.resource(&prefix);
        let resource = &endpoint.resource;
        let version = &endpoint.version().name;
        let base = if resource.group.is_empty() {
            format!("/api/{version}")
        } else {
            format!("/apis/{}/{version}", resource.group)
        };

        Value::from([
            ("name", resource.group_resource().to_string().into()),
            ("base", base.into()),
            ("plural", resource.names.plural.clone().into()),
            ("namespaced", (resource.scope == Scope::Namespaced).into()),
            ("objects", if view.is_cached() { number(view.stats().objects) } else { Value::Null }),
            ("watchers", number(view.watchers())),
            ("revision", view.newest_kept_event().map_or(Value::Null, |revision| number(revision.get()))),
        ])
    });
    described.collect()
}

fn member(MemberStatus { address, status }: MemberStatus) -> Value {
    let status = match status {
        Ok(status) => status,
        Err(error) => return Value::from([("address", address.into()), ("error", error.into())]),
    };

    let role = match status.leader {
        Some(leader) if leader == status.member => "leader",
        _ if status.learner => "learner",
        Some(_) => "follower",
        None => "no leader",
    };

    Value::from([
        ("address", address.into()),
        ("id", format!("{:x}", status.member).into()),
        ("role", role.into()),
        ("revision", number(status.revision.get())),
        ("bytes", number(status.size)),
    ])
}

fn number(count: impl TryInto<i64>) -> Value {
    count.try_into().unwrap_or(i64::MAX).into()
}
