//! `kubectl get --watch`.

use super::{run, shop};

#[tokio::test]
async fn watch_prints_existing_objects_and_changes() {
    shop!(kubectl, server);
    let mut watch = kubectl.follow(
        "get configmaps -n shop --watch -o custom-columns=N:.metadata.name,C:.data.colour --no-headers",
    );
    let words = |line: String| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(words(watch.line().await), ["settings", "red"]);

    let blue = r#"{"data":{"colour":"blue"}}"#;
    run!(kubectl, "patch configmap settings -n shop --type=merge -p {blue}").assert_success();
    assert_eq!(words(watch.line().await), ["settings", "blue"]);

    run!(kubectl, "create configmap other -n shop --from-literal=colour=green").assert_success();
    assert_eq!(words(watch.line().await), ["other", "green"]);

    run!(kubectl, "delete configmap other -n shop").assert_success();
    assert_eq!(words(watch.line().await), ["other", "green"]);
    server.stop().await;
}

#[tokio::test]
async fn watch_with_output_watch_events_prints_event_types() {
    shop!(kubectl, server);
    let mut watch = kubectl.follow("get configmap settings -n shop --watch --output-watch-events");
    let first_two = |line: String| line.split_whitespace().take(2).map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(first_two(watch.line().await), ["EVENT", "NAME"]);
    assert_eq!(first_two(watch.line().await), ["ADDED", "settings"]);

    run!(kubectl, "delete configmap settings -n shop").assert_success();
    assert_eq!(first_two(watch.line().await), ["DELETED", "settings"]);
    server.stop().await;
}
