//! The page in several tabs.

use super::{Browser, CONFIG_MAPS, send, shows};
use pintle_tests::{Kubectl, Server};
use serde_json::json;

/// More than the six connections that a browser has for a host.
const TABS: usize = 7;

/// The current tab has the token, and shows a link to an object.
pub(super) async fn link_opens_in_a_new_tab(browser: &mut Browser, link: &str, title: &str) {
    let address = browser.evaluate(&format!("{link}.href")).await;
    browser.open_tab(address.as_str().unwrap()).await;

    browser.until(&shows("object-title", title)).await;
    assert_eq!(browser.evaluate("localStorage.length").await, 0);
}

pub(super) async fn all_tabs_work_through_a_proxy(browser: &mut Browser, server: &Server, namespace: &str) {
    if !Kubectl::is_installed().await {
        return;
    }
    let mut proxy = Kubectl::of(server).follow("proxy --port=0");
    let line = proxy.line().await;
    let address = line.rsplit(' ').next().unwrap();

    let mut tabs = Vec::new();
    for _ in 0..TABS {
        tabs.push(
            browser
                .open_tab(&format!("http://{address}/ui#objects?resource=configmaps&namespace={namespace}"))
                .await,
        );
        browser.until(&shows("objects", &format!("{namespace}/"))).await;
    }

    let object = json!({"metadata": {"name": "a-new-one"}}).to_string();
    assert_eq!(send(server, "POST", &CONFIG_MAPS.replace("default", namespace), &object).await.status, 201);
    for tab in &tabs {
        browser.switch_to(tab);
        browser.until(&shows("objects", "a-new-one")).await;

        browser.evaluate("document.querySelector('#objects a').click()").await;
        browser.until(&shows("object", "name: a-new-one")).await;
    }

    // They would take the processors from the later steps.
    for tab in &tabs {
        browser.switch_to(tab);
        browser.evaluate("location.href = 'about:blank'").await;
    }
}
