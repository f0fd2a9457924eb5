//! Which mode lets a client act as which user.

use super::super::{Authorizer, Decision, Evaluation, UserRules};
use super::mode::{MODES, Mode};
use super::*;
use futures_util::future::BoxFuture;
use http::HeaderName;

/// Allows these actions: `verb resource/subresource name`.
#[derive(Debug)]
struct Allowed(Vec<&'static str>);

impl Authorizer for Allowed {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        let action = format!("{} {} {}", attributes.verb, attributes.combined_resource(), attributes.name);
        let is_allowed = self.0.iter().any(|allowed| *allowed == action.trim_end());
        let decision = if is_allowed { Decision::Allow } else { Decision::NoOpinion };
        Box::pin(std::future::ready(Evaluation { decision, ..Evaluation::default() }))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(std::future::ready(UserRules::default()))
    }
}

fn user(name: &str, groups: &[&str]) -> User {
    User {
        name: name.to_owned(),
        groups: groups.iter().map(ToString::to_string).collect(),
        ..User::default()
    }
}

/// Mode that allows a client to list pods as `wanted`, and the groups of the user.
async fn mode(client: &User, wanted: &User, allowed: &[&'static str]) -> Option<(Mode, Vec<String>)> {
    let authorization = Authorization::new(vec![Arc::new(Allowed(allowed.to_vec()))]);
    let request = Attributes::of_resource(client, "list", "", "pods");

    for mode in MODES {
        if let Ok(Some(user)) = mode.impersonate(&authorization, &request, wanted).await {
            return Some((mode, user.groups));
        }
    }
    None
}

#[tokio::test]
async fn constrained_modes_need_rights_to_the_request_and_to_the_user() {
    let client = user("bob", &[]);
    let jane = user("jane", &["dev"]);
    let to_user = ["impersonate:user-info users jane", "impersonate:user-info groups dev"];
    let to_request = "impersonate-on:user-info:list pods";

    assert_eq!(mode(&client, &jane, &to_user).await, None);
    assert_eq!(mode(&client, &jane, &[to_request, to_user[0]]).await, None);

    let groups = ["dev", "system:authenticated"].map(str::to_owned).to_vec();
    assert_eq!(
        mode(&client, &jane, &[to_request, to_user[0], to_user[1]]).await,
        Some((Mode::UserInfo, groups))
    );

    let masters = user("jane", &[pintle_identity::MASTERS]);
    let all = [to_request, to_user[0], "impersonate:user-info groups system:masters"];
    assert_eq!(mode(&client, &masters, &all).await, None);

    let legacy = ["impersonate users jane", "impersonate groups system:masters"];
    assert_eq!(mode(&client, &masters, &legacy).await.map(|(mode, _)| mode), Some(Mode::Legacy));
}

#[tokio::test]
async fn pods_can_act_as_their_own_node_only() {
    let rights = ["impersonate-on:associated-node:list pods", "impersonate:associated-node nodes *"];
    let mut pod = user("system:serviceaccount:a:agent", &[]);
    pod.extra = vec![("authentication.kubernetes.io/node-name".to_owned(), vec!["n1".to_owned()])];

    let groups = ["system:nodes", "system:authenticated"].map(str::to_owned).to_vec();
    assert_eq!(mode(&pod, &user("system:node:n1", &[]), &rights).await, Some((Mode::AssociatedNode, groups)));
    assert_eq!(mode(&pod, &user("system:node:n2", &[]), &rights).await, None);
    assert_eq!(mode(&pod, &user("system:node:n1", &["system:masters"]), &rights).await, None);
}

#[tokio::test]
async fn service_accounts_get_their_groups() {
    let rights = ["impersonate serviceaccounts b"];
    let (_, groups) =
        mode(&user("bob", &[]), &user("system:serviceaccount:a:b", &[]), &rights).await.unwrap();
    assert_eq!(groups, ["system:serviceaccounts", "system:serviceaccounts:a", "system:authenticated"]);
}

#[test]
fn masters_try_constrained_modes_first_but_not_those_for_nodes() {
    let last_modes = LastModes::default();
    let admin = user("admin", &[MASTERS]);
    last_modes.set(&admin, Mode::Legacy);

    assert_eq!(last_modes.order(&admin), [Mode::ServiceAccount, Mode::UserInfo, Mode::Legacy]);
}

#[test]
fn constrained_modes_need_their_gate() {
    let client = user("bob", &[]);
    let gates = FeatureGates::default();
    assert_eq!(modes(&LastModes::default(), &client, gates), MODES);

    let gates = gates.with(Gate::ConstrainedImpersonation, false);
    assert_eq!(modes(&LastModes::default(), &client, gates), [Mode::Legacy]);
}

fn headers(lines: &[(&str, &str)]) -> HeaderMap {
    let header = |(name, value): &(&str, &str)| (name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
    lines.iter().map(header).collect()
}

#[test]
fn headers_name_user_groups_and_extra() {
    let user = wanted_user(&headers(&[
        ("Impersonate-User", "jane"),
        ("Impersonate-Group", "b"),
        ("Impersonate-Group", "a"),
        ("Impersonate-Extra-Acme.com%2FProject", "x"),
        ("Impersonate-Extra-Scopes", "1"),
        ("Impersonate-Extra-Scopes", "2"),
    ]));

    let user = user.unwrap().unwrap();
    assert_eq!(user.name.as_str(), "jane");
    assert_eq!(&user.groups[..], &["b".to_owned(), "a".to_owned()][..]);

    let extra = [("acme.com/project", vec!["x"]), ("scopes", vec!["1", "2"])];
    let extra = extra.map(|(key, values)| (key.to_owned(), values.into_iter().map(str::to_owned).collect()));
    assert_eq!(user.extra, extra);

    assert_eq!(wanted_user(&headers(&[("authorization", "x")])), Ok(None));
}

#[test]
fn other_headers_need_a_user_name() {
    for (name, value, printed) in [
        ("impersonate-group", "devs", "UID:\"\", Groups:[]string{\"devs\"}, Extra:map[string][]string(nil)"),
        ("impersonate-uid", "1", "UID:\"1\", Groups:[]string(nil), Extra:map[string][]string(nil)"),
        (
            "impersonate-extra-a",
            "b",
            "Groups:[]string(nil), Extra:map[string][]string{\"a\":[]string{\"b\"}}",
        ),
    ] {
        let status = wanted_user(&headers(&[(name, value)])).unwrap_err();
        assert_eq!(status.code, 400);
        assert!(status.message.contains(printed), "{}", status.message);
    }
}
