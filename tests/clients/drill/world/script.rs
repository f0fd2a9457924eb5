//! The objects of a seed, and its incident: the mistakes of one user, among the doings of everybody else.

use super::cluster::{Actor, World};
use super::journal::{CRD, Key};
use super::release::{FLUX_SYSTEM, Maker, SHOP, records};
use pintle_meta::base64;
use pintle_testkit::random::Rng;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(super) const GITOPS: Actor =
    Actor { user: "system:serviceaccount:argocd:application-controller", manager: "argocd-controller" };
pub(super) const OPERATOR: Actor =
    Actor { user: "system:serviceaccount:databases:operator", manager: "operator" };
const ON_CALL: Actor = Actor { user: "on-call", manager: "kubectl-edit" };
const OTHER_TEAM: Actor = Actor { user: "team-b", manager: "kubectl-create" };
pub(super) const DATABASES: &str = "databases.example.com";
/// Time without changes before an incident that the user names by a time, in which that time must lie.
pub(super) const QUIET: Duration = Duration::from_secs(8);

/// What a seed is sure to have. It may have each of the others by chance.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Theme {
    Recreation,
    ReusedName,
    LibraryRelease,
    Gap,
    SkewedClock,
    Snapshot,
    /// The snapshot is restored into a new cluster.
    OtherCluster,
    ListOfChanges,
    OtherUsers,
}

pub(super) const THEMES: [Theme; 9] = [
    Theme::Recreation,
    Theme::ReusedName,
    Theme::LibraryRelease,
    Theme::Gap,
    Theme::SkewedClock,
    Theme::Snapshot,
    Theme::OtherCluster,
    Theme::ListOfChanges,
    Theme::OtherUsers,
];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Storage {
    Memory,
    Disk,
    /// A compaction leaves no gap here.
    DiskWithHistory,
}

#[derive(Debug)]
pub(super) struct Setting {
    pub(super) theme: Theme,
    pub(super) storage: Storage,
    pub(super) maker: Maker,
    /// Offset of the user's clock. The server's certificate is valid from five minutes before its start.
    pub(super) skew: Option<&'static str>,
    /// Whether the user passes `--kubeconfig` and `--context`.
    pub(super) names_kubeconfig: bool,
}

impl Setting {
    pub(super) fn choose(seed: u64, rng: &mut Rng) -> Setting {
        let theme = THEMES[seed as usize % THEMES.len()];
        // The seeds of a theme take turns, so that the first ones have its most important variants.
        let round = seed as usize / THEMES.len();
        let makers = [Maker::FluxWithRecordsElsewhere, Maker::Terraform, Maker::Flux, Maker::Helm];
        let skews = ["-200s", "+200s", "-20s", "+2d"];

        let storage = match theme {
            Theme::Gap | Theme::Snapshot | Theme::OtherCluster => Storage::Disk,
            // A server with a disk takes several times the CPU time to start.
            _ if rng.one_in(5) => rng.choose(&[Storage::Disk, Storage::DiskWithHistory]),
            _ => Storage::Memory,
        };
        let maker = if theme == Theme::LibraryRelease { makers[round % 3] } else { rng.choose(&makers) };
        let skew = (theme == Theme::SkewedClock || rng.one_in(4)).then_some(skews[round % skews.len()]);
        Setting { theme, storage, maker, skew, names_kubeconfig: rng.one_in(2) }
    }
}

pub(super) struct Incident<'a> {
    pub(super) setting: &'a Setting,
    pub(super) culprit: &'static str,
    /// The last revision before it.
    pub(super) revision: u64,
    /// The start of [`QUIET`], if there was such a time.
    pub(super) quiet_since: Option<(Instant, jiff::Timestamp)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Edit,
    Delete,
    /// Deletes an immutable object, and creates another one.
    Replace,
    /// Points the Deployment to a new ConfigMap.
    Repoint,
    Upgrade,
    Uninstall,
    DeleteNamespace,
    DeleteCrd,
    Reconcile,
    ReuseName,
    EditByOthers,
    DeleteByOthers,
    UpgradeByOthers,
    Compact,
}

use Step::*;

const MISTAKES: [Step; 12] = [
    Edit,
    Edit,
    Edit,
    Delete,
    Delete,
    Delete,
    Replace,
    Repoint,
    Upgrade,
    Uninstall,
    DeleteNamespace,
    DeleteCrd,
];
const OF_OTHERS: [Step; 8] = [
    Reconcile,
    Reconcile,
    EditByOthers,
    EditByOthers,
    EditByOthers,
    DeleteByOthers,
    UpgradeByOthers,
    Compact,
];

pub(super) async fn play<'a>(world: &mut World, rng: &mut Rng, setting: &'a Setting) -> Incident<'a> {
    let culprit = setting.maker.actor();
    for name in ["blog", FLUX_SYSTEM] {
        world.put(GITOPS, &Key::of_namespace(name), json!({})).await;
    }
    reconcile(world).await;
    setting.maker.upgrade(world, culprit, "first", "old").await;
    if rng.one_in(2) {
        setting.maker.upgrade(world, culprit, "good", "current").await;
    }
    // An undo that goes too far back loses this, and so does GitOps when it creates the object again.
    world.patch(culprit, &Key::new("ConfigMap", SHOP, "a"), json!({"data": {"mode": "good"}})).await;

    if matches!(setting.theme, Theme::Snapshot | Theme::OtherCluster) {
        world.save_snapshot().await;
    }
    if setting.storage != Storage::Memory && rng.one_in(3) {
        take(Compact, world, rng, setting).await;
    }
    let revision = world.journal.revision;
    let mut quiet_since = None;
    if setting.theme == Theme::SkewedClock {
        quiet_since = Some((Instant::now(), jiff::Timestamp::now()));
        sleep(QUIET).await;
    }

    world.log.push(format!("the incident begins after {revision}"));
    for step in choose_steps(rng, setting.theme) {
        take(step, world, rng, setting).await;
    }
    Incident { setting, culprit: culprit.user, revision, quiet_since }
}

/// Gives a new cluster the snapshot of a lost one. GitOps or another team may have been there first.
pub(super) async fn take_over(world: &mut World, lost: &World, rng: &mut Rng, incident: &mut Incident<'_>) {
    lost.copy_snapshot_to(world);
    incident.revision = world.journal.record_foreign(incident.culprit, lost.journal.now.clone());
    world.log.push("the incident begins with a new cluster".to_owned());

    world.put(GITOPS, &Key::of_namespace("blog"), json!({})).await;
    match rng.below(4) {
        0 => take(ReuseName, world, rng, incident.setting).await,
        1 => reconcile(world).await,
        2 => world.put(GITOPS, &Key::new(CRD, "", DATABASES), crd()).await,
        _ => {}
    }
}

fn choose_steps(rng: &mut Rng, theme: Theme) -> Vec<Step> {
    let mut steps = vec![rng.choose(&MISTAKES)];
    for _ in 0..rng.below(3) {
        steps.push(if rng.one_in(2) { rng.choose(&MISTAKES) } else { rng.choose(&OF_OTHERS) });
    }

    let deletion = rng.choose(&[Delete, Delete, DeleteNamespace, DeleteCrd]);
    match theme {
        Theme::Recreation => steps.extend([deletion, Delete, Reconcile]),
        Theme::ReusedName => steps.extend([deletion, DeleteNamespace, ReuseName]),
        Theme::LibraryRelease => steps.insert(0, rng.choose(&[Upgrade, Upgrade, Uninstall])),
        Theme::Gap => steps = [&[Edit, Upgrade, Compact, Edit], &steps[..]].concat(),
        Theme::Snapshot => steps.extend([deletion, rng.choose(&[Reconcile, ReuseName, Compact, Compact])]),
        Theme::OtherUsers => {
            steps.extend([Repoint, Edit, EditByOthers, EditByOthers, rng.choose(&OF_OTHERS)])
        }
        Theme::OtherCluster => steps.clear(),
        Theme::SkewedClock | Theme::ListOfChanges => steps.insert(0, Edit),
    }
    steps
}

/// Does nothing if an earlier step has removed what this one needs.
async fn take(step: Step, world: &mut World, rng: &mut Rng, setting: &Setting) {
    let maker = setting.maker;
    let is_mistake = MISTAKES.contains(&step);
    let actor = if is_mistake { Actor { manager: "kubectl-patch", ..maker.actor() } } else { ON_CALL };
    // Each value is new, so each write changes something.
    let value = format!("{}-{}", if is_mistake { "bad" } else { "fine" }, world.journal.changes.len());
    let (shop, crd) = (Key::of_namespace(SHOP), Key::new(CRD, "", DATABASES));
    let (web, frozen) = (Key::new("Deployment", SHOP, "web"), Key::new("ConfigMap", SHOP, "frozen"));
    let has_release = world.has(&shop) && !records(&world.journal.now).is_empty();

    match step {
        Edit | EditByOthers => edit(world, rng, actor, &value).await,
        Delete | DeleteByOthers => {
            let others =
                ["Secret shop/login", "Database shop/orders", "ClusterRole reader", "Secret shop/db"];
            if let Some(key) = choose_existing(world, rng, &[&EDITABLE[..], &others].concat()) {
                world.delete(actor, &key).await;
            }
        }
        Replace if world.has(&frozen) => {
            world.delete(actor, &frozen).await;
            world.put(actor, &frozen, json!({"immutable": true, "data": {"mode": value}})).await;
        }
        Repoint if world.has(&web) => {
            world.put(actor, &Key::new("ConfigMap", SHOP, &value), json!({"data": {"mode": value}})).await;
            world.patch(actor, &web, json!({"spec": {"template": {"spec": pod_spec(&value)}}})).await;
        }
        Upgrade if has_release => {
            maker.upgrade(world, maker.actor(), &value, rng.choose(&["old", "new"])).await
        }
        UpgradeByOthers if has_release => {
            maker.upgrade(world, Actor { user: ON_CALL.user, ..maker.actor() }, &value, "old").await;
        }
        Uninstall if has_release => maker.uninstall(world, maker.actor()).await,
        DeleteNamespace if world.has(&shop) => world.delete(actor, &shop).await,
        DeleteCrd if world.has(&crd) => world.delete(actor, &crd).await,
        Reconcile => reconcile(world).await,
        ReuseName if !world.has(&shop) => {
            world.put(OTHER_TEAM, &shop, json!({"metadata": {"labels": {"team": "b"}}})).await;
            world
                .put(OTHER_TEAM, &Key::new("ConfigMap", SHOP, "a"), json!({"data": {"mode": "theirs"}}))
                .await;
            world.put(OTHER_TEAM, &Key::new("Secret", SHOP, "theirs"), secret("theirs")).await;
        }
        Compact if setting.storage != Storage::Memory => {
            let revision = world.compact().await;
            if setting.storage == Storage::Disk {
                world.journal.lost_until = revision;
            }
        }
        _ => {}
    }
}

/// Both the culprit and the others edit these, so they sometimes write the same field.
const EDITABLE: [&str; 5] = [
    "ConfigMap shop/a",
    "ConfigMap shop/settings",
    "Secret shop/db",
    "Deployment shop/web",
    "ConfigMap blog/limits",
];

async fn edit(world: &mut World, rng: &mut Rng, actor: Actor, value: &str) {
    let Some(key) = choose_existing(world, rng, &EDITABLE) else { return };
    let patch = match (key.kind.as_str(), rng.below(3)) {
        (_, 0) => json!({"metadata": {"labels": {"note": value}}}),
        ("Secret", _) => secret(value),
        ("Deployment", 1) => json!({"spec": {"replicas": world.journal.changes.len()}}),
        ("Deployment", _) => json!({"spec": {"template": {"spec": pod_spec(value)}}}),
        _ => json!({"data": {rng.choose(&["mode", "mode", "extra"]): value}}),
    };
    world.patch(actor, &key, patch).await;
}

fn choose_existing(world: &World, rng: &mut Rng, titles: &[&str]) -> Option<Key> {
    let existing: Vec<&str> = titles.iter().copied().filter(|title| world.has(&Key::parse(title))).collect();
    (!existing.is_empty()).then(|| Key::parse(rng.choose(&existing)))
}

/// GitOps creates what is missing of its source, and the operator the Secret of its Database. Both generate passwords.
pub(super) async fn reconcile(world: &mut World) {
    let password = format!("generated-{}", world.journal.changes.len());
    let labels = json!({"app": "web"});
    let template = json!({"metadata": {"labels": labels}, "spec": pod_spec("a")});
    let source = [
        ("Namespace shop", json!({"metadata": {"labels": {"team": "a"}}})),
        ("CustomResourceDefinition databases.example.com", crd()),
        (
            "ClusterRole reader",
            json!({"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]}),
        ),
        ("ConfigMap shop/a", json!({"data": {"mode": "first"}})),
        ("ConfigMap shop/frozen", json!({"immutable": true, "data": {"mode": "first"}})),
        ("ConfigMap blog/limits", json!({"data": {"mode": "first"}})),
        ("Secret shop/db", secret(&password)),
        ("Deployment shop/web", json!({"spec": {"selector": {"matchLabels": labels}, "template": template}})),
        ("Database shop/orders", json!({"spec": {"size": 1}})),
        ("Database blog/posts", json!({"spec": {"size": 2}})),
    ];
    for (title, object) in source {
        let key = Key::parse(title);
        if !world.has(&key) {
            world.put(GITOPS, &key, object).await;
        }
    }

    let login = Key::new("Secret", SHOP, "login");
    if !world.has(&login) {
        let uid = &world.journal.now[&Key::new("Database", SHOP, "orders")].uid;
        let owner = json!({"apiVersion": "example.com/v1", "kind": "Database", "name": "orders", "uid": uid, "controller": true});
        let mut object = secret(&password);
        object["metadata"] = json!({"ownerReferences": [owner]});
        world.put(OPERATOR, &login, object).await;
    }
}

fn crd() -> Json {
    let version = json!({
        "name": "v1", "served": true, "storage": true,
        "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}},
    });
    let names = json!({"plural": "databases", "kind": "Database"});
    json!({"spec": {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}})
}

fn secret(password: &str) -> Json {
    json!({"data": {"password": base64::encode(password.as_bytes())}})
}

fn pod_spec(config_map: &str) -> Json {
    json!({"containers": [{"name": "web", "image": "web", "envFrom": [{"configMapRef": {"name": config_map}}]}]})
}
