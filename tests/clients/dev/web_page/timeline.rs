//! The timeline. A shell runs the commands that the page shows.

use super::{Browser, ENTER, MARKUP, click, fill, find, send, shows};
use pintle_testkit::eventually;
use pintle_tests::{Identity, Protocol, Server, pintle, program, request};
use serde_json::{Value as Json, json};
use std::time::Duration;

const SHOP: &str = "/api/v1/namespaces/shop";
/// A name with markup, which also ends a shell that takes it for a command.
const ODD_USER: &str = r"<img src=x>'; exit 7; $(exit 7) \ `exit 7`";

pub(super) async fn command_undoes_the_selection(browser: &mut Browser, server: &Server) {
    cause_incident(server).await;
    filters_narrow_the_list(browser).await;

    // Two selected edits of one field have a change between them that is not selected.
    let edits = [
        json!({"first": MARKUP, "twice": "one"}),
        json!({"second": "kept"}),
        json!({"third": "undone", "twice": "two"}),
    ];
    for data in edits {
        send_as(server, ODD_USER, "PATCH", &format!("{SHOP}/configmaps/limits"), json!({"data": data})).await;
    }
    let role = json!({"metadata": {"name": MARKUP}});
    send_as(server, ODD_USER, "POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles", role).await;

    browser.evaluate("location.hash = 'timeline?namespace=shop'").await;
    browser.until(&shows("timeline", &format!("shop/{MARKUP}"))).await;
    for text in ["first: <img", "third: undone", "deleted secrets"] {
        select(browser, text).await;
    }
    browser.until(&shows("timeline", ODD_USER)).await;
    browser.until("document.images.length == 0").await;

    run_commands(browser, server, "--apply").await;

    let limits = send(server, "GET", &format!("{SHOP}/configmaps/limits"), "").await;
    limits.assert_contains(200, r#""data":{"checkout":"closed","orders":"500","second":"kept"}"#);
    assert_eq!(send(server, "GET", &format!("{SHOP}/secrets/database"), "").await.status, 200);
}

/// Runs the commands that the page shows, with more flags. Returns the output of each.
pub(super) async fn run_commands(browser: &mut Browser, server: &Server, flags: &str) -> Vec<String> {
    let commands = "[...document.querySelectorAll('#undo-commands code')].map((code) => code.innerText)";
    let mut outputs = Vec::new();
    for command in browser.evaluate(commands).await.as_array().unwrap() {
        let script = format!("pintle() {{ \"$0\" \"$@\"; }}; {} {flags}", command.as_str().unwrap());
        let mut shell = tokio::process::Command::new("bash");
        shell.args(["-c", &script]).arg(pintle()).env("KUBECONFIG", server.kubeconfig());
        outputs.push(program::run(shell, "", Duration::from_secs(900)).await.assert_success());
    }
    outputs
}

/// The browser is not in UTC.
pub(super) async fn until_finds_the_time_of_a_row(browser: &mut Browser, text: &str) {
    let field = "document.querySelector('[name=until]')";
    let facts = format!("{}.querySelector('.quiet').textContent", find("#timeline li", text));
    let time = browser.evaluate(&format!("{facts}.split(' · ')[0].split(' to ').at(-1)")).await;
    let time = time.as_str().unwrap();

    fill(browser, "[name=until]", "2001-02-30 10:00").await;
    browser.press(ENTER).await;
    browser.until(&shows("timeline-note", "needs a time in UTC")).await;

    // Only the day is typed again.
    browser.evaluate(&format!("{field}.setSelectionRange(8, 10)")).await;
    browser.write("28").await;
    browser.press(ENTER).await;
    browser.until(&shows("timeline-note", "No known change")).await;
    assert_eq!(browser.evaluate(&format!("{field}.value")).await, "2001-02-28 10:00");

    fill(browser, "[name=until]", time).await;
    browser.press(ENTER).await;
    browser.until_read(&shows("timeline", text)).await;
}

async fn cause_incident(server: &Server) {
    send_as(server, "platform", "POST", "/api/v1/namespaces", json!({"metadata": {"name": "shop"}})).await;
    let limits = json!({"metadata": {"name": "limits"}, "data": {"checkout": "open", "orders": "100"}});
    let secret = json!({"metadata": {"name": "database"}, "stringData": {"password": "hunter2"}});

    for (user, method, path, body) in [
        ("platform", "POST", "configmaps", limits),
        ("platform", "POST", "secrets", secret),
        ("deploy", "PATCH", "configmaps/limits", json!({"data": {"checkout": "closed"}})),
        ("deploy", "DELETE", "secrets/database", json!({})),
        ("on-call", "PATCH", "configmaps/limits", json!({"data": {"orders": "500"}})),
    ] {
        send_as(server, user, method, &format!("{SHOP}/{path}"), body).await;
    }

    let account = format!("{SHOP}/serviceaccounts/default");
    eventually!(send(server, "GET", &account, "").await.status == 200, "no controller creates the account")
        .await;
}

async fn filters_narrow_the_list(browser: &mut Browser) {
    browser.evaluate("location.hash = 'timeline?namespace=shop'").await;
    browser.until(&shows("timeline", "on-call changed")).await;
    browser.until(&shows("timeline-note", "History reaches back to")).await;
    for hidden in ["serviceaccounts", "default/", "aHVudGVyMg"] {
        browser.until(&format!("!{}", shows("timeline", hidden))).await;
    }
    select(browser, "deploy changed").await;
    select(browser, "deploy deleted").await;

    click(browser, "#timeline-filters label", "Show controllers").await;
    browser.until(&shows("timeline", "serviceaccounts")).await;

    browser.evaluate("document.querySelector('[name=user]').focus()").await;
    browser.write("Depl").await;
    // The click also ends the typing, so the list is loaded after it.
    browser.evaluate("document.activeElement.blur(); document.getElementById('timeline-all').click()").await;
    browser.until("document.querySelectorAll('#timeline li').length == 2").await;
    browser.until(&shows("undo-note", "Selected changes: 2.")).await;

    browser.evaluate("location.hash = 'timeline?until=2001-01-01T00:00'").await;
    browser.until(&shows("timeline-note", "No known change")).await;
}

pub(super) async fn select(browser: &mut Browser, text: &str) {
    browser.evaluate(&format!("{}.querySelector('input').click()", find("#timeline li", text))).await;
}

pub(super) async fn send_as(server: &Server, user: &str, method: &str, path: &str, body: Json) {
    let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let headers = [
        ("content-type", content_type),
        ("user-agent", "kubectl"),
        ("impersonate-user", user),
        ("impersonate-group", "system:masters"),
    ];

    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    let reply = admin.send(request(method, path, &headers, body.to_string())).await.unwrap();
    assert!(reply.status < 300, "{}", reply.text());
}
