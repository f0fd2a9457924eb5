//! Compose file: its services run as processes, each with its own address in place of its own network
//! namespace.

use super::machine::Machine;
use super::read;
use pintle_meta::Value;
use pintle_schema::yaml;

/// Address of each service.
const HOSTS: [(&str, &str); 5] = [
    ("storage-1", "127.0.1.1"),
    ("storage-2", "127.0.1.2"),
    ("storage-3", "127.0.1.3"),
    ("apiserver-1", "127.0.1.4"),
    ("apiserver-2", "127.0.1.5"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn services_form_a_cluster() {
    let mut machine = Machine::new(&HOSTS.map(|(_, address)| address)).await;
    let file = yaml::parse(read("compose/compose.yaml").as_bytes()).unwrap().value;

    for (name, address) in HOSTS {
        let service = file.at(&["services", name]).unwrap();
        let volumes: Vec<(String, &str)> = volumes(service, &machine, name);
        let has_authority =
            |(path, _): &(String, &str)| path.ends_with("ca.key") || std::path::Path::new(path).is_dir();
        assert!(!volumes.iter().any(has_authority), "{name} may get the key of a CA: {volumes:?}");
        let adapt = |text: &str| {
            let mut text = machine.with_ports(text).replace("0.0.0.0", address);
            for (host, address) in HOSTS {
                text = text.replace(&format!("//{host}:"), &format!("//{address}:"));
            }
            for (outside, inside) in &volumes {
                text = text.replace(inside, outside);
            }
            text
        };

        let mut command = machine.program("pintle");
        let words = service.get("command").and_then(Value::as_list).unwrap();
        command.args(words.iter().map(|word| adapt(word.as_str().unwrap())));
        if name.starts_with("apiserver") {
            command.arg(format!("--bind-address={address}"));
        }
        if let Some(variables) = service.get("environment").and_then(Value::as_map) {
            command
                .envs(variables.iter().map(|(name, value)| (name.as_str(), adapt(value.as_str().unwrap()))));
        }
        machine.start(name, command);
    }

    machine.ready("127.0.1.4").await;
    machine.ready("127.0.1.5").await;
    machine.publishes_front_proxy("127.0.1.1").await;
    machine.publishes_authority("127.0.1.1", "default/kube-root-ca.crt", "pki/ca.crt").await;

    let member = format!("https://127.0.1.1:{}", machine.ports().client);
    let members = machine.etcdctl(&member, "member list").await;
    assert_eq!(members.matches(", started, storage-").count(), 3, "{members}");
}

/// Volumes of a service: path on this machine, and path in the container.
fn volumes<'a>(service: &'a Value, machine: &Machine, name: &str) -> Vec<(String, &'a str)> {
    let volumes = service.get("volumes").and_then(Value::as_list).unwrap();
    let volume = |volume: &'a Value| {
        let mut parts = volume.as_str().unwrap().split(':');
        let source = parts.next().unwrap();
        let inside = parts.next().unwrap();
        let outside = source.strip_prefix("./").map_or(format!("data-{name}"), str::to_owned);
        (machine.text(&outside), inside)
    };
    volumes.iter().map(volume).collect()
}
