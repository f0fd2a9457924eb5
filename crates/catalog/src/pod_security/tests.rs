use super::*;
use pintle_meta::value::parse;
use pintle_testkit::json_text;

fn reasons(level: Level, minor: u64, spec: &str) -> Vec<&'static str> {
    let pod = parse(json_text!({"spec": spec}).as_bytes()).unwrap();
    violations(Standard { level, version: Version::Minor(minor) }, &pod)
        .iter()
        .map(|violation| violation.reason)
        .collect()
}

#[test]
fn restricted_grows_with_the_version() {
    let plain = r#"{"containers":[{"name":"a"}]}"#;
    let counts = [0, 8, 19, 22, 99].map(|minor| reasons(Level::Restricted, minor, plain).len());
    assert_eq!(counts, [1, 2, 3, 4, 4]);
    assert!(reasons(Level::Baseline, 99, plain).is_empty());

    let windows = r#"{"os":{"name":"windows"},"containers":[{"name":"a"}]}"#;
    assert_eq!(reasons(Level::Restricted, 24, windows).len(), 4);
    assert_eq!(reasons(Level::Restricted, 25, windows), ["runAsNonRoot != true"]);
}

#[test]
fn user_namespaces_allow_an_unmasked_proc_only_in_baseline() {
    let pod = r#"{"hostUsers":false,"ephemeralContainers":[{"name":"a","securityContext":{"procMount":"Unmasked"}}]}"#;
    assert_eq!(reasons(Level::Baseline, 34, pod), ["procMount"]);
    assert!(reasons(Level::Baseline, 35, pod).is_empty());
    assert!(reasons(Level::Restricted, 35, pod).contains(&"procMount"));
    assert!(reasons(Level::Privileged, 34, pod).is_empty());
}

#[test]
fn safe_sysctls_grow_with_the_version() {
    let pod = r#"{"securityContext":{"sysctls":[{"name":"net.ipv4.tcp_notsent_lowat"}]}}"#;
    assert_eq!(reasons(Level::Baseline, 36, pod), ["forbidden sysctls"]);
    assert!(reasons(Level::Baseline, 37, pod).is_empty());
}

#[test]
fn details_name_the_pod_and_its_containers() {
    let options = r#"{"seLinuxOptions":{"type":"x","user":"u","role":"r"}}"#;
    let pod = json_text!({
        "spec": {"securityContext": options, "containers": [{"name": "a", "securityContext": options}]}
    });
    let standard = Standard { level: Level::Baseline, version: Version::Latest };

    assert_eq!(
        describe(&violations(standard, &parse(pod.as_bytes()).unwrap())),
        "seLinuxOptions (pod and container \"a\" set forbidden securityContext.seLinuxOptions: type \"x\"; \
         user may not be set; role may not be set)"
    );
}

#[test]
fn invalid_labels_are_enforced_as_restricted() {
    let policy = |labels: &str| {
        let labels = labels.replace('@', "pod-security.kubernetes.io/");
        Policy::default()
            .of_namespace(&parse(json_text!({"metadata": {"labels": labels}}).as_bytes()).unwrap())
    };
    let standards = |policy: Policy| Mode::ALL.map(|mode| policy.get(mode).to_string());

    let (invalid, errors) = policy(r#"{"@enforce":"x","@audit":"y","@warn-version":"v1.05"}"#);
    assert_eq!(standards(invalid), ["restricted:latest", "privileged:latest", "privileged:latest"]);
    assert_eq!(errors.len(), 3);

    let (valid, errors) = policy(r#"{"@enforce":"baseline","@enforce-version":"v1.30"}"#);
    assert_eq!(standards(valid), ["baseline:v1.30", "privileged:latest", "baseline:v1.30"]);
    assert!(errors.is_empty());
}
