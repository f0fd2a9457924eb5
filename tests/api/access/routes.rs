//! Every route is forbidden for a user without rights, before anything is read or changed. Only the public paths need
//! no credentials.

use pintle_tests::{Apiserver, Directory, Protocol, TOKEN};

/// What the default roles allow to every authenticated user.
const FOR_ALL_USERS: [&str; 4] =
    ["selfsubjectaccessreviews", "selfsubjectreviews", "selfsubjectrulesreviews", "clustertrustbundles"];
/// Paths that only administrators can read.
const FOR_ADMINISTRATORS: [&str; 2] = ["/", "/metrics"];

#[tokio::test]
async fn user_without_rights_is_forbidden_on_every_route() {
    let directory = Directory::new();
    let tokens = "a-token-for-tests,admin,1,system:masters\nnobody,nobody,2\n";
    let server =
        Apiserver::in_memory(&[&directory.write_flag("--token-auth-file", "tokens.csv", tokens)]).await;
    let routes = server.routes().await;
    assert!(routes.len() > 500, "{}", routes.len());

    let mut client = server.connect(Protocol::H2).await;
    for route in &routes {
        let reply = client.send(route.request(&[("authorization", "Bearer nobody")])).await.unwrap();
        let is_open = match route.resource.as_str() {
            "" => !FOR_ADMINISTRATORS.contains(&route.target.as_str()),
            resource => FOR_ALL_USERS.contains(&resource),
        };
        // The object does not exist and the body is invalid: another status would mean that the server has
        // looked.
        let is_forbidden = reply.status == 403 && reply.text().contains("User \\\"nobody\\\" cannot ");
        assert_eq!(is_forbidden, !is_open, "{route:?}: {} {}", reply.status, reply.text());

        let allowed = client.send(route.request(&[("authorization", TOKEN)])).await.unwrap();
        let is_allowed = allowed.status != 501 && !allowed.text().contains("User \\\"admin\\\" cannot ");
        assert!(is_allowed, "{route:?}: {}", allowed.text());
    }
    server.stop().await;
}

#[tokio::test]
async fn health_and_version_need_no_credentials_under_rbac() {
    let server = Apiserver::in_memory(&[]).await;
    for (path, status) in [
        ("/livez", 200),
        ("/livez?verbose", 200),
        ("/readyz", 200),
        ("/healthz", 200),
        ("/version", 200),
        ("/version/", 200),
        ("/livez/ping", 403),
        ("/metrics", 403),
        ("/api", 403),
        ("/api/v1/namespaces", 403),
    ] {
        for protocol in Protocol::ALL {
            let reply = server.connect(protocol).await.get(path, &[]).await;
            assert_eq!(reply.status, status, "{path}: {}", reply.text());
        }
    }
    server.stop().await;

    let closed = Apiserver::in_memory(&["--anonymous-auth=false"]).await;
    assert_eq!(closed.connect(Protocol::H1).await.get("/livez", &[]).await.status, 401);
    closed.stop().await;
}
