//! Commands, variables and paths that are read from static Pod manifests.

use super::*;

const POD: &str = "
kind: Pod
spec:
  securityContext: {runAsUser: 0}
  containers:
  - name: sidecar
    command: [/healthcheck, --log-file=/var/log/etcd]
  - name: kube-apiserver
    image: registry.example.com:5000/kube-apiserver:v1.36.1@sha256:00
    command: [/go-runner, --also-stdout, /usr/local/bin/kube-apiserver]
    args:
    - --advertise-address=$(POD_IP)
    - --oidc-username-prefix=$$(PREFIX)$(PREFIX)$(OTHER)$
    - --tls-sni-cert-key=/pki/a.crt,/pki/keys/a.key:example.com
    - --token-auth-file
    - /tokens.csv
    - --client-ca-file=/pki-other/ca.crt
    - --etcd-servers=unix:///pki/etcd.sock
    env:
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - {name: PREFIX, value: 'oidc:'}
    volumeMounts:
    - {name: pki, mountPath: /pki/}
    - {name: keys, mountPath: /pki/keys}
    - {name: keys, mountPath: /tokens.csv, subPath: tokens}
  volumes:
  - {name: pki, hostPath: {path: /etc/pki}}
  - {name: keys, hostPath: {path: /srv/keys/}}
";

fn with_address(name: &str) -> Option<String> {
    (name == "POD_IP").then(|| "192.0.2.1".to_owned())
}

#[test]
fn arguments_have_the_variables_and_paths_of_the_node() {
    let commands = parse(POD.as_bytes(), &with_address).unwrap();
    assert_eq!(commands.len(), 1);
    assert_eq!(
        commands[0].arguments,
        [
            "--advertise-address=192.0.2.1",
            "--oidc-username-prefix=$(PREFIX)oidc:$(OTHER)$",
            "--tls-sni-cert-key=/etc/pki/a.crt,/srv/keys/a.key:example.com",
            "--token-auth-file",
            "/srv/keys/tokens",
            "--client-ca-file=/pki-other/ca.crt",
            "--etcd-servers=unix:///etc/pki/etcd.sock",
        ]
    );
}

#[test]
fn manifests_without_a_known_command_are_errors() {
    let shell = "{kind: Pod, spec: {containers: [{command: [sh, -c, 'exec /bin/kube-apiserver']}]}}";
    let cases = [
        (POD, "only the kubelet knows $(POD_IP); set POD_IP in the environment"),
        (shell, "no container has kube-apiserver or etcd as a word of its command"),
        ("kind: Secret", "it is not a Pod"),
        (
            "a: b\ntoken: secret: c",
            "it is neither YAML nor JSON: yaml: line 2: mapping values are not allowed in this context",
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(parse(text.as_bytes(), &|_| None).unwrap_err(), expected);
    }
}

#[test]
fn program_must_be_in_the_image() {
    let findings = |text: &str| parse(text.as_bytes(), &with_address).unwrap().remove(0).findings;
    assert!(findings(POD)[0].message.contains("starts /go-runner"), "{:?}", findings(POD));

    for program in ["kube-apiserver", "/usr/bin/kube-apiserver"] {
        let pod = POD.replace("/go-runner, --also-stdout, /usr/local/bin/kube-apiserver", program);
        assert_eq!(findings(&pod), []);
    }
}

#[test]
fn ignored_variables_are_reported_also_if_only_the_kubelet_knows_their_values() {
    for program in ["kube-apiserver", "etcd"] {
        let variables = "[{name: GODEBUG, value: secret}, {name: OTEL_RESOURCE_ATTRIBUTES, value: a=b}, \
                         {name: GOMEMLIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory}}}]";
        let pod = POD.split("  - name: sidecar").next().unwrap();
        let pod = format!("{pod}  - {{command: [{program}], env: {variables}}}");
        let findings = parse(pod.as_bytes(), &|_| None).unwrap().remove(0).findings;

        assert_eq!(findings.len(), 2, "{findings:?}");
        for (finding, name) in findings.iter().zip(["GODEBUG", "GOMEMLIMIT"]) {
            let start = format!("{program}: environment variable {name} has no effect");
            assert!(
                finding.message.starts_with(&start) && !finding.message.contains("secret"),
                "{finding:?}"
            );
            assert_eq!(finding.severity, Severity::Warning);
        }
    }
}

#[test]
fn json_may_have_escapes_that_yaml_lacks() {
    let pod = br#"{"kind": "Pod", "spec": {"containers": [{"command": ["etcd", "--name=\ud83d\ude00"]}]}}"#;
    assert_eq!(parse(pod, &with_address).unwrap()[0].arguments, ["--name=\u{1f600}"]);
}
