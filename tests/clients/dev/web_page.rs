//! The page `/ui`: who may see what, and its use with the keyboard.

use super::browser::Browser;
use pintle_tests::{Cluster, Directory, Protocol, Server, Who};
use std::sync::Arc;

const TAB: (&str, u8) = ("Tab", 9);
const ENTER: (&str, u8) = ("Enter", 13);
const DOWN: (&str, u8) = ("ArrowDown", 40);
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn shows(id: &str, text: &str) -> String {
    format!("document.getElementById('{id}').innerText.includes({text:?})")
}

#[tokio::test]
async fn only_the_files_of_a_development_server_are_public_and_its_token_only_lists() {
    let (server, cluster) = (Server::start(), Cluster::start().await);
    let token = format!(
        "Bearer {}",
        std::fs::read_to_string(server.pki("ui-token.csv")).unwrap().split(',').next().unwrap()
    );
    let as_page = [("authorization", token.as_str())];
    for (headers, path, status) in [
        (&[][..], "/ui", 200),
        (&[], "/ui/state", 403),
        (&as_page, "/ui/state", 200),
        (&[], "/debug/top", 403),
        (&as_page, "/debug/top", 200),
        (&as_page, CONFIG_MAPS, 200),
        (&as_page, "/api/v1/nodes/a/proxy/", 403),
    ] {
        assert_eq!(
            server.connect(Who::Nobody, Protocol::H1).await.get(path, headers).await.status,
            status,
            "{path}"
        );
    }
    assert_eq!(cluster.server.connect(Protocol::H1).await.get("/ui", &[]).await.status, 403);
    assert_eq!(cluster.server.get("/ui").await.status, 200);
}

#[tokio::test]
async fn page_works_with_the_keyboard_and_shows_markup_as_text() {
    let directory = Arc::new(Directory::new());
    let server = Server::start_with(Arc::clone(&directory), &[]);
    let Some(mut browser) = Browser::open(&format!("file://{}/ui.html", directory.path().display())).await
    else {
        return;
    };
    browser.until(&shows("objects", "kube-system")).await;
    browser.until("!location.href.includes('token')").await;

    browser.write("/configm").await;
    browser.press(TAB).await;
    browser.press(DOWN).await;
    browser.until(&shows("objects", "default/kube-root-ca.crt")).await;
    let markup = "<img src=x onerror=alert(1)>";
    let menu = format!(r#"{{"metadata":{{"name":"menu"}},"data":{{"soup":"leek","markup":"{markup}"}}}}"#);
    assert_eq!(server.connect(Who::Admin, Protocol::H2).await.post(CONFIG_MAPS, menu).await.status, 201);
    browser.until(&shows("events", "ADDED\tdefault/menu")).await;
    for _ in 0..20 {
        if browser.evaluate("document.activeElement.textContent == 'default/menu'").await == false {
            browser.press(TAB).await;
        }
    }
    browser.press(ENTER).await;
    browser.until(&shows("object", markup)).await;
    browser.until("document.images.length == 0").await;
    browser.screenshot("ui-objects.png").await;

    browser.evaluate("document.querySelector('a[href=\"#requests\"]').focus()").await;
    browser.press(ENTER).await;
    browser.until(&shows("requests", "POST")).await;
    browser.evaluate("[...document.querySelectorAll('#requests tr')].find((row) => row.innerText.startsWith('POST')).querySelector('button').focus()").await;
    browser.press(ENTER).await;
    browser.until(&shows("stages", "mutating admission")).await;

    let mut admin = server.connect(Who::Admin, Protocol::H2).await;
    assert_eq!(admin.get("/debug/trace", &[]).await.status, 200);
    let pod = r#"{"metadata":{"name":"web"},"spec":{"containers":[{"name":"<img src=x>","image":"a"}]}}"#;
    assert!(admin.post("/api/v1/namespaces/default/pods", pod).await.status >= 400);
    let pod_row = "document.querySelector('#requests button[title$=pods]')";
    browser.until(&format!("{pod_row} != null")).await;
    browser.evaluate(&format!("{pod_row}.click()")).await;
    browser.until(&shows("stages", "containers[0, name=<img src=x>]")).await;
    browser.until("document.images.length == 0").await;
    browser.screenshot("ui-requests.png").await;

    let mut viewer = server.connect(Who::Nobody, Protocol::H1).await;
    assert_eq!(viewer.get(CONFIG_MAPS, &[("user-agent", markup)]).await.status, 403);
    browser.evaluate("location.hash = 'top'").await;
    browser.until("!document.getElementById('top-view').hidden").await;
    browser.evaluate("document.querySelector('#top-choice [value=\"300\"]').click()").await;
    browser.until(&shows("top-accounts", &format!("system:anonymous\tlist\tconfigmaps\t{markup}"))).await;
    browser.until("document.images.length == 0").await;
    browser.evaluate("document.querySelector('#top-head th:nth-child(7) button').focus()").await;
    browser.press(ENTER).await;
    browser.until("document.querySelector('#top-accounts td:nth-child(7)').textContent != '0'").await;
    browser.evaluate("document.querySelector('#top-choice [value=storage]').click()").await;
    browser.until(&shows("top-resources", "configmaps")).await;
    browser.until(&shows("top-namespaces", "kube-system")).await;

    browser.evaluate("location.hash = 'storage'").await;
    browser.until(&shows("members", "leader")).await;
    browser.until(&shows("watchers", "configmaps")).await;
    browser
        .until("performance.getEntriesByType('resource').every(({name}) => name.startsWith(location.origin))")
        .await;
    assert_eq!(browser.exceptions, [""; 0]);
}
