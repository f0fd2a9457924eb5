//! `--authorization-config`: validation at start, and reloads.

use super::authorization_webhook::{HEAD, TOKENS, get};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, MEMORY};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for the server to read a changed file.
const RELOAD_MAX: Duration = Duration::from_secs(30);
const ALLOW: &str = "authorizers: [{type: RBAC, name: rbac}, {type: AlwaysAllow, name: alwaysallow}]";
const RBAC: &str = "authorizers: [{type: RBAC, name: rbac}]";

#[tokio::test]
async fn authorizers_are_reloaded_from_the_file() {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    let write = |text: &str| directory.write("config.yaml", &format!("{HEAD}{text}"));
    let file = write(RBAC);
    let server =
        Apiserver::in_memory(&[&format!("--authorization-config={}", file.display()), &tokens]).await;
    assert_eq!(get(&server, "/api/v1/nodes").await.status, 403);

    write(ALLOW);
    eventually!(within = RELOAD_MAX, get(&server, "/api/v1/nodes").await.status == 200).await;

    // Each is invalid: a type that was not there at the start, a missing type, an unknown field.
    for (text, error) in [
        (
            "authorizers: [{type: RBAC, name: rbac}, {type: Node, name: node}]",
            "authorizer type Node is not allowed",
        ),
        ("authorizers: [{type: AlwaysDeny, name: alwaysdeny}]", "missing required types: [RBAC]"),
        ("authorisers: []", "unknown field"),
    ] {
        write(text);
        eventually!(within = RELOAD_MAX, server.log().contains(error), "no {error:?} in the log").await;
        assert_eq!(get(&server, "/api/v1/nodes").await.status, 200, "the old authorizers stay");
    }

    // Another file with the same error is another failure, unless the very next read finds it.
    let begun = Instant::now();
    while server.log().matches("unknown field").count() < 2 {
        assert!(begun.elapsed() < RELOAD_MAX, "{}", server.log());
        write(&format!("authorisers: [] # {:?}", begun.elapsed()));
        sleep(Duration::from_millis(2200)).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn server_exits_on_an_invalid_configuration() {
    let directory = Directory::new();
    for (text, error) in [
        (
            "authorizers: [{type: Webhook, name: a}]",
            "authorizers[0].webhook: Required value: required when type=Webhook",
        ),
        (
            "authorizers: [{type: Webhook, name: a, webhook: {matchConditions: [{expression: '1'}]}}]",
            "authorizers[0].matchConditions[0].expression: Invalid value: \"1\": must evaluate to bool but got int",
        ),
        ("authorizers: []", "at least one authorization mode must be defined"),
    ] {
        let file = directory.write("config.yaml", &format!("{HEAD}{text}"));
        let ended = Apiserver::run(&[MEMORY, &format!("--authorization-config={}", file.display())]).await;
        ended.assert_failure(error);
    }
}
