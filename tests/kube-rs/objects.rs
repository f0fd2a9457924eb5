//! Objects: conflicts, pagination, patches of each type, finalizers and status.

use super::{client, config_map, config_maps, create, rejected};
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use pintle_tests::Server;
use serde_json::json;

#[tokio::test]
async fn objects_can_be_created_read_replaced_and_deleted() {
    let server = Server::start();
    let api = config_maps(&server).await;

    let created = api.create(&PostParams::default(), &config_map("a", &[("k", "v")])).await.unwrap();
    assert!(created.metadata.uid.is_some() && created.metadata.creation_timestamp.is_some());
    assert_eq!(api.get("a").await.unwrap(), created);

    let mut changed = created.clone();
    changed.data.get_or_insert_default().insert("k".to_owned(), "w".to_owned());
    let replaced = api.replace("a", &PostParams::default(), &changed).await.unwrap();
    assert_eq!((replaced.data.clone(), replaced.metadata.uid), (changed.data.clone(), created.metadata.uid));
    assert_ne!(replaced.metadata.resource_version, created.metadata.resource_version);

    // The copy that was read first is stale now.
    let conflict = rejected(api.replace("a", &PostParams::default(), &changed).await);
    assert!(conflict.is_conflict() && conflict.code == 409, "{conflict:?}");

    assert!(api.delete("a", &DeleteParams::default()).await.unwrap().right().unwrap().is_success());
    assert!(api.get_opt("a").await.unwrap().is_none());
    server.stop().await;
}

#[tokio::test]
async fn errors_are_typed() {
    let server = Server::start();
    let api = config_maps(&server).await;

    let missing = rejected(api.get("absent").await);
    assert!(missing.is_not_found());
    assert_eq!(missing.message, "configmaps \"absent\" not found");
    let details = missing.details.unwrap();
    assert_eq!((details.name.as_str(), details.kind.as_str()), ("absent", "configmaps"));

    create(&api, "a").await.unwrap();
    let twice = rejected(create(&api, "a").await);
    assert!(twice.is_already_exists() && twice.code == 409, "{twice:?}");

    let invalid = rejected(create(&api, "No Name").await);
    assert!(invalid.is_invalid() && invalid.code == 422, "{invalid:?}");
    assert_eq!(invalid.details.unwrap().causes[0].field, "metadata.name");
    server.stop().await;
}

#[tokio::test]
async fn list_supports_pagination_and_selectors() {
    let server = Server::start();
    let api = config_maps(&server).await;
    for name in ["a", "b", "c", "d", "e"] {
        let mut object = config_map(name, &[]);
        let vowel = ["a", "e"].contains(&name).to_string();
        object.metadata.labels = Some([("vowel".to_owned(), vowel)].into());
        api.create(&PostParams::default(), &object).await.unwrap();
    }

    let mut names = Vec::new();
    let mut versions = Vec::new();
    let mut params = ListParams::default().limit(2);
    loop {
        let page = api.list(&params).await.unwrap();
        let page_names = page.items.into_iter().filter_map(|object| object.metadata.name);
        names.push(page_names.collect::<String>());
        versions.push(page.metadata.resource_version.unwrap());
        let Some(token) = page.metadata.continue_.filter(|token| !token.is_empty()) else { break };
        params = ListParams::default().limit(2).continue_token(&token);

        // An object created between two pages is in neither: all pages are of one revision.
        create(&api, &format!("z{}", names.len())).await.unwrap();
    }

    assert_eq!(names, ["ab", "cd", "e"]);
    versions.dedup();
    assert_eq!(versions.len(), 1);

    let selected = api.list(&ListParams::default().labels("vowel=true")).await.unwrap();
    assert_eq!(selected.items.len(), 2);
    let selected = api.list(&ListParams::default().fields("metadata.name=c")).await.unwrap();
    assert_eq!(selected.items.len(), 1);
    server.stop().await;
}

fn deployment() -> Deployment {
    let document = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "one", "image": "one:1"}, {"name": "two", "image": "two:1"}]},
            },
        },
    });
    serde_json::from_value(document).unwrap()
}

fn images(deployment: &Deployment) -> Vec<&str> {
    let pod = deployment.spec.as_ref().and_then(|spec| spec.template.spec.as_ref()).unwrap();
    pod.containers.iter().filter_map(|container| container.image.as_deref()).collect()
}

#[tokio::test]
async fn patch_supports_strategic_merge_merge_and_json() {
    let server = Server::start();
    let api: Api<Deployment> = Api::namespaced(client(&server).await, "default");
    api.create(&PostParams::default(), &deployment()).await.unwrap();
    let params = PatchParams::default();
    let containers = |image: &str| json!({"spec": {"template": {"spec": {"containers": [{"name": "two", "image": image}]}}}});

    // Merged by name.
    let strategic = api.patch("web", &params, &Patch::Strategic(containers("two:2"))).await.unwrap();
    assert_eq!(images(&strategic), ["one:1", "two:2"]);

    // The list is replaced.
    let merge = api.patch("web", &params, &Patch::Merge(containers("two:3"))).await.unwrap();
    assert_eq!(images(&merge), ["two:3"]);

    let path = "/spec/template/spec/containers/0/image";
    let test = json!({"op": "test", "path": path, "value": "two:3"});
    let replace = json!({"op": "replace", "path": path, "value": "two:4"});
    let json_patch = Patch::<()>::Json(serde_json::from_value(json!([test, replace])).unwrap());
    let json = api.patch("web", &params, &json_patch).await.unwrap();
    assert_eq!(images(&json), ["two:4"]);

    let failed = rejected(api.patch("web", &params, &json_patch).await);
    assert!(failed.is_invalid(), "{failed:?}");
    assert_eq!(json.metadata.generation, Some(4));
    server.stop().await;
}

#[tokio::test]
async fn status_and_spec_are_updated_separately() {
    let server = Server::start();
    let api: Api<Deployment> = Api::namespaced(client(&server).await, "default");
    let created = api.create(&PostParams::default(), &deployment()).await.unwrap();

    let both = json!({"spec": {"replicas": 7}, "status": {"replicas": 3}});
    let params = PatchParams::default();
    let status = api.patch_status("web", &params, &Patch::Merge(&both)).await.unwrap();
    assert_eq!(status.status.as_ref().and_then(|status| status.replicas), Some(3));
    assert_eq!((&status.spec, status.metadata.generation), (&created.spec, Some(1)));

    let both = Patch::Merge(json!({"spec": {"replicas": 7}, "status": {"replicas": 9}}));
    let spec = api.patch("web", &params, &both).await.unwrap();
    assert_eq!(spec.spec.and_then(|spec| spec.replicas), Some(7));
    assert_eq!(spec.status.and_then(|status| status.replicas), Some(3));

    let scale = api.get_scale("web").await.unwrap();
    assert_eq!(scale.spec.and_then(|spec| spec.replicas), Some(7));
    server.stop().await;
}

#[tokio::test]
async fn object_with_finalizer_is_deleted_when_the_finalizer_is_removed() {
    let server = Server::start();
    let api = config_maps(&server).await;
    let mut object = config_map("kept", &[]);
    object.metadata.finalizers = Some(vec!["example.com/keep".to_owned()]);
    api.create(&PostParams::default(), &object).await.unwrap();

    let deleted = api.delete("kept", &DeleteParams::default()).await.unwrap().left().unwrap();
    assert!(deleted.metadata.deletion_timestamp.is_some());

    // An object that is being deleted accepts no new finalizers.
    let add = json!({"metadata": {"finalizers": ["example.com/keep", "example.com/more"]}});
    assert!(rejected(api.patch("kept", &PatchParams::default(), &Patch::Merge(add)).await).is_invalid());

    let none = json!({"metadata": {"finalizers": null}});
    api.patch("kept", &PatchParams::default(), &Patch::Merge(none)).await.unwrap();
    assert!(api.get_opt("kept").await.unwrap().is_none());
    server.stop().await;
}

#[tokio::test]
async fn delete_collection_supports_selectors_and_dry_run() {
    let server = Server::start();
    let api = config_maps(&server).await;
    for name in ["a", "b"] {
        create(&api, name).await.unwrap();
    }

    let only_b = ListParams::default().fields("metadata.name=b");
    api.delete_collection(&DeleteParams::default().dry_run(), &only_b).await.unwrap();
    assert!(api.get_opt("b").await.unwrap().is_some());

    api.delete_collection(&DeleteParams::default(), &only_b).await.unwrap();
    assert!(api.get_opt("b").await.unwrap().is_none() && api.get_opt("a").await.unwrap().is_some());
    server.stop().await;
}
