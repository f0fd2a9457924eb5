//! The scenes that the pictures of the manual show. With `PINTLE_SCREENSHOTS`, the test saves the pictures.

use super::timeline::select;
use super::{Browser, click, find, send, shows};
use pintle_testkit::eventually;
use pintle_tests::{Connection, Directory, Identity, Protocol, Reply, Server, request};
use serde_json::{Value as Json, json};
use std::sync::Arc;

const SHOP: &str = "/api/v1/namespaces/shop";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/shop/deployments";

#[tokio::test]
async fn each_view_shows_the_scene_of_its_picture() {
    let directory = Arc::new(Directory::new());
    let server = Server::start_with(Arc::clone(&directory), &[]);
    let url = format!("file://{}/ui.html", directory.path().display());
    let Some(mut browser) = Browser::open(&url).await else { return };

    browser.until(&shows("objects", "kube-system")).await;
    browser.resize(1366, 768).await;

    // From here on, the list of requests has their users.
    assert_eq!(send(&server, "GET", "/debug/trace", "").await.status, 200);
    let namespace = json!({"metadata": {"name": "shop"}}).to_string();
    assert_eq!(send(&server, "POST", "/api/v1/namespaces", &namespace).await.status, 201);
    let deploy = Account::create(&server, "deploy").await;
    let autoscaler = Account::create(&server, "autoscaler").await;

    deployment_has_two_managers(&mut browser, &deploy, &autoscaler).await;
    timeline_has_an_incident(&mut browser, &deploy, &autoscaler).await;
    apply_is_rejected(&mut browser, &deploy).await;
    top_has_busy_clients(&mut browser, &deploy, &autoscaler).await;
    assert_eq!(browser.exceptions, [""; 0]);
}

async fn deployment_has_two_managers(browser: &mut Browser, deploy: &Account<'_>, autoscaler: &Account<'_>) {
    for name in ["cart", "search", "web"] {
        deploy.apply(name, "nginx:1.29").await.assert_contains(201, name);
    }
    autoscaler.scale("web", 5).await;

    browser.evaluate("location.hash = 'objects?resource=deployments.apps&object=shop/web'").await;
    let replicas = find("#object > div", "  replicas: 5");
    browser.until(&format!("{replicas}?.querySelector('.manager').title == 'autoscaler'")).await;
    browser.screenshot("ui-objects.png").await;
}

async fn timeline_has_an_incident(browser: &mut Browser, deploy: &Account<'_>, autoscaler: &Account<'_>) {
    deploy.apply("web", "nginx:1.30").await.assert_contains(200, "nginx:1.30");
    assert_eq!(deploy.send("DELETE", &format!("{DEPLOYMENTS}/cart"), &Json::Null).await.status, 200);
    autoscaler.scale("search", 3).await;

    browser.evaluate("location.hash = 'timeline?namespace=shop'").await;
    browser.until(&shows("timeline", "replicas: 3")).await;
    select(browser, "nginx:1.30").await;
    select(browser, "deploy deleted").await;
    browser.until(&shows("undo-commands", "--revisions ")).await;
    browser.screenshot("ui-timeline.png").await;
}

async fn apply_is_rejected(browser: &mut Browser, deploy: &Account<'_>) {
    click(browser, "header a", "Requests").await;
    assert_eq!(send(deploy.server, "GET", "/debug/trace", "").await.status, 200);
    deploy.apply("checkout", "").await.assert_contains(422, "Required value");

    // A failed request is at the end of the list until the page has read the recent requests again.
    assert_eq!(deploy.send("GET", &format!("{SHOP}/pods"), &Json::Null).await.status, 200);
    browser.until(&shows("requests", "shop/pods")).await;
    click(browser, "#requests button", "deployments/checkout").await;
    browser.until(&shows("stages", "Required value")).await;
    browser.screenshot("ui-requests.png").await;
}

async fn top_has_busy_clients(browser: &mut Browser, deploy: &Account<'_>, autoscaler: &Account<'_>) {
    let mut connection = deploy.server.connect(Identity::Anonymous, Protocol::H2).await;
    for (account, path, count, status) in [
        (deploy, DEPLOYMENTS, 600, 200),
        (autoscaler, "/apis/apps/v1/namespaces/shop/deployments/web/scale", 300, 200),
        (autoscaler, "/api/v1/nodes", 300, 403),
    ] {
        for _ in 0..count {
            assert_eq!(account.send_on(&mut connection, "GET", path, &Json::Null).await.status, status);
        }
    }

    browser.resize(1366, 510).await;
    browser.evaluate("location.hash = 'top'").await;
    browser.until("!document.getElementById('top-view').hidden").await;
    browser.evaluate("document.querySelector('#top-choice [value=\"300\"]').click()").await;
    browser.until(&shows("top-accounts", "autoscaler\tlist\tnodes")).await;
    browser.screenshot("ui-top.png").await;
}

/// A service account that may edit the namespace `shop`.
struct Account<'a> {
    server: &'a Server,
    name: &'static str,
    token: String,
}

impl<'a> Account<'a> {
    async fn create(server: &'a Server, name: &'static str) -> Account<'a> {
        let account = json!({"metadata": {"name": name}});
        let binding = json!({
            "metadata": {"name": name},
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", "name": name}],
        });
        let accounts = format!("{SHOP}/serviceaccounts");
        let bindings = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings";
        assert_eq!(send(server, "POST", &accounts, &account.to_string()).await.status, 201);
        assert_eq!(send(server, "POST", bindings, &binding.to_string()).await.status, 201);

        let reply = send(server, "POST", &format!("{accounts}/{name}/token"), "{}").await;
        let token = pintle_meta::value::parse(&reply.body).unwrap().text_at(&["status", "token"]).to_owned();
        let account = Account { server, name, token };
        eventually!(
            account.send("GET", DEPLOYMENTS, &Json::Null).await.status == 200,
            "{name} has no access"
        )
        .await;
        account
    }

    async fn apply(&self, name: &str, image: &str) -> Reply {
        let labels = json!({"app": name});
        let template = json!({
            "metadata": {"labels": labels},
            "spec": {"containers": [{"name": "app", "image": image}]},
        });
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": labels}, "template": template},
        });
        self.send("PATCH", &format!("{DEPLOYMENTS}/{name}?fieldManager={}", self.name), &deployment).await
    }

    async fn scale(&self, name: &str, replicas: u32) {
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {"replicas": replicas},
        });
        let path = format!("{DEPLOYMENTS}/{name}?fieldManager={}&force=true", self.name);
        assert_eq!(self.send("PATCH", &path, &deployment).await.status, 200);
    }

    async fn send(&self, method: &str, path: &str, body: &Json) -> Reply {
        let mut connection = self.server.connect(Identity::Anonymous, Protocol::H2).await;
        self.send_on(&mut connection, method, path, body).await
    }

    /// A `PATCH` is an apply.
    async fn send_on(&self, connection: &mut Connection, method: &str, path: &str, body: &Json) -> Reply {
        let content_type =
            if method == "PATCH" { "application/apply-patch+yaml" } else { "application/json" };
        let authorization = format!("Bearer {}", self.token);
        let agent = format!("{}/1.0", self.name);
        let headers =
            [("content-type", content_type), ("authorization", &authorization), ("user-agent", &agent)];
        let body = if body.is_null() { String::new() } else { body.to_string() };

        connection.send(request(method, path, &headers, body)).await.unwrap()
    }
}
