//! The commands of one seed. The culprit deploys a Helm release and plain manifests into one namespace, and then has a bad day.

use pintle_testkit::random::Rng;
use serde_json::{Value as Json, json};

const UPGRADE: &str = "helm upgrade app chart --disable-openapi-validation";
const OTHERS: [&str; 2] = ["on-call", "security"];
/// The first two belong to the release.
const OBJECTS: [&str; 7] = [
    "configmap/settings",
    "configmap/old",
    "configmap/a",
    "configmap/b",
    "configmap/frozen",
    "secret/db",
    "deployment/web",
];

pub(super) struct Action {
    pub(super) user: String,
    /// A command of Helm or kubectl, whose arguments have no spaces.
    pub(super) line: String,
    pub(super) input: String,
}

pub(super) struct Script {
    pub(super) namespace: String,
    pub(super) culprit: String,
    pub(super) installation: Vec<Action>,
    /// The incident, with the changes of others in between and afterwards.
    pub(super) day: Vec<Action>,
    pub(super) next_deployment: Vec<Action>,
    /// Whether the revert names the namespace besides the user.
    pub(super) names_namespace: bool,
    pub(super) saves_plan: bool,
}

struct Generator {
    rng: Rng,
    namespace: String,
    culprit: String,
    is_server_side: bool,
    /// Makes each written value new, so that a write changes something on both clusters.
    count: u64,
}

impl Script {
    pub(super) fn generate(seed: u64) -> Script {
        let mut rng = Rng::new(seed);
        let is_server_side = rng.one_in(2);
        let mut generator = Generator {
            rng,
            namespace: format!("seed-{seed}"),
            culprit: format!("ci-{seed}"),
            is_server_side,
            count: 10,
        };

        let install = format!("{UPGRADE} --install --create-namespace --server-side={is_server_side}");
        let installation = vec![generator.by_culprit(install), generator.apply("first", &[])];
        let upgrade = format!("{UPGRADE} --reuse-values --set=greeting=again");
        let next_deployment = vec![generator.by_culprit(upgrade), generator.apply("next", &["b"])];

        let mut day = vec![generator.mistake()];
        for _ in 0..generator.rng.below(6) {
            day.push(if generator.rng.one_in(2) {
                generator.mistake()
            } else {
                generator.change_by_others()
            });
        }

        let Generator { mut rng, namespace, culprit, .. } = generator;
        Script {
            namespace,
            culprit,
            installation,
            day,
            next_deployment,
            names_namespace: rng.one_in(2),
            saves_plan: rng.one_in(2),
        }
    }
}

impl Generator {
    fn mistake(&mut self) -> Action {
        self.count += 1;
        let value = format!("bad-{}", self.count);

        let line = match self.rng.below(14) {
            0 | 1 => format!(
                "{UPGRADE} --set=mode={value},verb=delete,feature={}",
                self.rng.choose(&["old", "new"])
            ),
            // The field is immutable, so the upgrade fails halfway.
            2 => format!("{UPGRADE} --set=mode={value},role=admin"),
            3 => "helm uninstall app".to_owned(),
            4 | 5 => {
                let pruned = self.rng.choose(&[&["a"][..], &["b", "db"], &["web"], &[]]);
                return self.apply(&value, pruned);
            }
            6 | 7 => {
                let object = if self.rng.one_in(2) { frozen(&value) } else { deployment(&value, &value) };
                let line = "kubectl replace --force --validate=false --filename=-".to_owned();
                return Action { input: object.to_string(), ..self.by_culprit(line) };
            }
            8 => format!("kubectl create configmap {value}"),
            9 => format!("kubectl delete namespace {}", self.namespace),
            _ => self.edit(&value),
        };
        self.by_culprit(line)
    }

    fn change_by_others(&mut self) -> Action {
        self.count += 1;
        let value = format!("good-{}", self.count);

        let line = match self.rng.below(10) {
            0 => format!("{UPGRADE} --reuse-values --set=greeting={value}"),
            1 => format!("kubectl create configmap {value}"),
            _ => self.edit(&value),
        };
        Action { user: self.rng.choose(&OTHERS).to_owned(), line, input: String::new() }
    }

    /// Both the culprit and the others make these, so they sometimes write the same field.
    fn edit(&mut self, value: &str) -> String {
        let object = self.rng.choose(&OBJECTS);
        match self.rng.below(8) {
            0 => format!("kubectl delete {object}"),
            1 => format!("kubectl label {object} --overwrite team={value}"),
            2 => format!("kubectl scale deployment/web --replicas={}", self.count),
            3 => format!("kubectl set image deployment/web web={value}"),
            4 => format!("kubectl set env deployment/web {}={value}", self.rng.choose(&["MODE", "EXTRA"])),
            _ => {
                let patch = json!({"data": {self.rng.choose(&["mode", "extra"]): value}});
                format!("kubectl patch {} --patch={patch}", self.rng.choose(&OBJECTS[..4]))
            }
        }
    }

    /// Applies a version of the manifests, and prunes those that are left out.
    fn apply(&self, version: &str, left_out: &[&str]) -> Action {
        // Each version has a key of its own, which the next one has to remove.
        let data = json!({"data": {"mode": version, version: "on"}});
        let secret = json!({"data": {"password": pintle_meta::base64::encode(version.as_bytes())}});
        let mut items = vec![
            manifest("v1", "ConfigMap", "a", data.clone()),
            manifest("v1", "ConfigMap", "b", data),
            manifest("v1", "Secret", "db", secret),
            frozen("first"),
            deployment("web", version),
        ];
        items.retain(|item| !left_out.contains(&item["metadata"]["name"].as_str().unwrap()));

        let line = format!(
            "kubectl apply --server-side={} --prune --applyset=set --validate=false --filename=-",
            self.is_server_side
        );
        Action {
            input: json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
            ..self.by_culprit(line)
        }
    }

    fn by_culprit(&self, line: String) -> Action {
        Action { user: self.culprit.clone(), line, input: String::new() }
    }
}

fn manifest(api_version: &str, kind: &str, name: &str, mut content: Json) -> Json {
    content["apiVersion"] = api_version.into();
    content["kind"] = kind.into();
    content["metadata"] = json!({"name": name});
    content
}

fn frozen(mode: &str) -> Json {
    manifest("v1", "ConfigMap", "frozen", json!({"immutable": true, "data": {"mode": mode}}))
}

/// The selector is immutable.
fn deployment(selector: &str, version: &str) -> Json {
    let labels = json!({"app": selector});
    let container = json!({"name": "web", "image": version, "env": [{"name": "MODE", "value": version}]});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
    manifest(
        "apps/v1",
        "Deployment",
        "web",
        json!({"spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}}),
    )
}
