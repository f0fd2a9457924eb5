//! The page on a cluster with many objects and requests.

use super::timeline::{run_commands, select, send_as, until_finds_the_time_of_a_row};
use super::{Browser, CONFIG_MAPS, click, fill, find, send, shows, tabs};
use futures_util::future::join_all;
use pintle_testkit::eventually;
use pintle_tests::{Connection, Directory, Identity, Protocol, Server, is_long_run, request};
use serde_json::json;
use std::ops::RangeInclusive;
use std::sync::Arc;

const STOCK: &str = "/api/v1/namespaces/stock/configmaps";
/// The rows of a table at first.
const ROWS: usize = 500;
/// The objects that one user deletes at once.
const BURST: usize = 2_500;
const WRITERS: usize = 32;

#[tokio::test]
async fn page_works_with_many_objects_requests_and_tabs() {
    let count = if is_long_run() { 50_000 } else { 3_000 };
    let directory = Arc::new(Directory::new());
    let server = Server::start_with(Arc::clone(&directory), &[]);
    let Some(mut browser) = Browser::open("about:blank").await else { return };

    reject_an_apply(&server).await;
    send_as(&server, "platform", "POST", "/api/v1/namespaces", json!({"metadata": {"name": "stock"}})).await;
    write_stock(&server, "supplier", "POST", 1..=count).await;
    let first = browser.open_tab(&format!("file://{}/ui.html", directory.path().display())).await;
    browser.until(&shows("objects", "kube-system")).await;
    browser.set_time_zone("Asia/Tokyo").await;

    earlier_failure_has_its_reason(&mut browser, &server).await;
    each_object_can_be_reached(&mut browser, count).await;
    tabs::all_tabs_work_through_a_proxy(&mut browser, &server, "stock").await;
    browser.switch_to(&first);
    table_fills_up_after_deletions(&mut browser, &server).await;
    burst_is_one_entry_with_one_command(&mut browser, &server, count).await;
    until_finds_the_time_of_a_row(&mut browser, "on-call created").await;
    selection_survives_a_link(&mut browser).await;
    tabs::link_opens_in_a_new_tab(
        &mut browser,
        &find("#timeline a", "stock/notice"),
        "ConfigMap stock/notice",
    )
    .await;
    omitted_changes_get_a_warning(&mut browser, &server).await;
    assert_eq!(browser.exceptions, [""; 0]);
}

async fn reject_an_apply(server: &Server) {
    let rule =
        json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["endpoints"]});
    let policy = json!({
        "matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": "object.metadata.name != 'web'", "message": "name a team"}],
    });
    let binding = json!({"policyName": "owners", "validationActions": ["Deny"]});
    for (plural, spec) in [("policies", policy), ("policybindings", binding)] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/validatingadmission{plural}");
        send_as(server, "platform", "POST", &path, json!({"metadata": {"name": "owners"}, "spec": spec}))
            .await;
    }

    let path = "/api/v1/namespaces/default/endpoints/web?fieldManager=kubectl&dryRun=All";
    let object = "{apiVersion: v1, kind: Endpoints, metadata: {name: web}}";
    let headers = [
        ("content-type", "application/apply-patch+yaml"),
        ("impersonate-user", "jane"),
        ("impersonate-group", "system:masters"),
    ];
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    eventually!(admin.send(request("PATCH", path, &headers, object)).await.unwrap().status == 422).await;
}

/// Creates or deletes the objects with these numbers, such as `item-00001`, with a request for each.
async fn write_stock(server: &Server, user: &str, method: &str, numbers: RangeInclusive<usize>) {
    let headers = [("impersonate-user", user), ("impersonate-group", "system:masters")];

    // On a starved machine, a TLS handshake that competes with the writes can exceed the server's time limit.
    let mut connections = Vec::new();
    for _ in 0..WRITERS {
        connections.push(server.connect(Identity::Admin, Protocol::H2).await);
    }

    let write = async |(writer, admin): (usize, &mut Connection)| {
        for number in numbers.clone().skip(writer).step_by(WRITERS) {
            let name = format!("item-{number:05}");
            let (path, body) = match method {
                "POST" => (STOCK.to_owned(), json!({"metadata": {"name": name}})),
                _ => (format!("{STOCK}/{name}"), json!({})),
            };

            let reply = admin.send(request(method, &path, &headers, body.to_string())).await.unwrap();
            assert!(reply.status < 300, "{}", reply.text());
        }
    };
    join_all(connections.iter_mut().enumerate().map(write)).await;
}

async fn earlier_failure_has_its_reason(browser: &mut Browser, server: &Server) {
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    for _ in 0..400 {
        assert_eq!(admin.get(&format!("{STOCK}/absent"), &[]).await.status, 404);
    }

    click(browser, "header a", "Requests").await;
    click(browser, "#requests-view label", "Only failed").await;
    let row = find("#requests tr", "endpoints/web");
    for text in ["jane", "ValidatingAdmissionPolicy 'owners'", "name a team"] {
        browser.until(&format!("{row}?.textContent.includes({text:?})")).await;
    }

    fill(browser, "#requests-filter", "jane").await;
    browser.until(&format!("!{}", shows("requests", "absent"))).await;
    click(browser, "#requests button", "endpoints/web").await;
    browser.until(&shows("request", "name a team")).await;
    browser.screenshot("failures.png").await;

    fill(browser, "#requests-filter", "").await;
    assert_eq!(send(server, "GET", &format!("{STOCK}/traced"), "").await.status, 404);
    browser.until(&shows("requests", "read: configmaps \"traced\" not found")).await;
}

fn has_rows(count: usize) -> String {
    format!("document.getElementById('objects').rows.length == {count}")
}

async fn each_object_can_be_reached(browser: &mut Browser, count: usize) {
    browser.evaluate("location.hash = 'objects?resource=configmaps&namespace=stock'").await;
    browser.until(&has_rows(ROWS)).await;
    for rows in [2 * ROWS, 3 * ROWS] {
        click(browser, "#objects-more", "").await;
        browser.until(&has_rows(rows)).await;
    }

    let number = format!("{:05}", count - ROWS);
    fill(browser, "#name", &number).await;
    browser.until_read(&format!("{} && {}", has_rows(1), shows("objects", &number))).await;
    click(browser, "#objects a", &number).await;
    browser.until(&shows("object", &format!("name: item-{number}"))).await;
    assert_eq!(browser.evaluate("document.getElementById('name').value").await, number);
    browser.screenshot("filter.png").await;
}

async fn table_fills_up_after_deletions(browser: &mut Browser, server: &Server) {
    // Another resource comes between, so that the page has only the first objects.
    browser.evaluate("location.hash = 'objects?resource=namespaces'").await;
    browser.until(&shows("objects", "kube-system")).await;
    browser.evaluate("location.hash = 'objects?resource=configmaps&namespace=stock&name=item'").await;
    browser.until(&shows("objects", "item-00001")).await;

    write_stock(server, "clerk", "DELETE", 1..=ROWS).await;
    let starts_with = "document.querySelector('#objects a')?.textContent == 'stock/item-00501'";
    browser.until(&format!("{starts_with} && {}", has_rows(ROWS))).await;
}

async fn burst_is_one_entry_with_one_command(browser: &mut Browser, server: &Server, count: usize) {
    write_stock(server, "cleaner", "DELETE", ROWS + 1..=ROWS + BURST).await;
    send_as(server, "on-call", "POST", STOCK, json!({"metadata": {"name": "notice"}})).await;

    // The table has lost all the rows that it had read.
    browser
        .until_read(&format!(
            "!{} && {}",
            shows("objects", "item-03000"),
            has_rows(ROWS.min(count - ROWS - BURST))
        ))
        .await;

    browser.evaluate("location.hash = 'timeline?namespace=stock&user=clean'").await;
    browser.until_read(&shows("timeline", "cleaner deleted 2,500 configmaps")).await;
    assert_eq!(browser.evaluate("document.querySelectorAll('#timeline li').length").await, 1);
    click(browser, "#timeline-all", "").await;

    let plans = run_commands(browser, server, "").await;
    let [plan] = &plans[..] else { panic!("{} commands", plans.len()) };
    let is_restored = |line: &&str| line.starts_with("create") && line.contains("stock/item-");
    assert_eq!(
        plan.lines().filter(is_restored).count(),
        BURST,
        "{:?}",
        plan.lines().take(20).collect::<Vec<_>>()
    );

    browser.evaluate("location.hash = 'timeline?namespace=stock'").await;
    browser
        .until_read(&shows("timeline", &format!("supplier created {},000 configmaps", count / 1000)))
        .await;
    click(browser, "#timeline-all", "").await;
    browser.until("document.querySelectorAll('#undo-commands code').length == 1").await;
    browser.until("document.getElementById('undo-warning').textContent == ''").await;
    browser.screenshot("burst.png").await;
}

async fn selection_survives_a_link(browser: &mut Browser) {
    select(browser, "on-call created").await;
    click(browser, "#timeline a", "stock/notice").await;
    browser.until(&shows("object-title", "ConfigMap stock/notice")).await;

    browser.evaluate("history.back()").await;
    browser.until("document.getElementById('timeline').checkVisibility()").await;
    browser.until(&shows("undo-note", "Selected changes: 1.")).await;
}

/// Creations and deletions take turns, so they are no burst.
async fn omitted_changes_get_a_warning(browser: &mut Browser, server: &Server) {
    let mut admin = server.connect(Identity::Admin, Protocol::H2).await;
    let flag = format!("{CONFIG_MAPS}/flag");
    for _ in 0..510 {
        for (method, path, body) in
            [("POST", CONFIG_MAPS, r#"{"metadata":{"name":"flag"}}"#), ("DELETE", &flag, "")]
        {
            assert!(admin.send(request(method, path, &[], body)).await.unwrap().status < 300);
        }
    }

    browser.evaluate("location.hash = 'timeline?namespace=default&user=admin'").await;
    browser.until_read(&shows("timeline-note", "20 older changes are not shown")).await;
    click(browser, "#timeline-all", "").await;
    browser.until(&shows("undo-warning", "leave out 20 older changes")).await;
}
