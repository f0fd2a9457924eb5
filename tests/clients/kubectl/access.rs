//! Users and rights: `auth`, `--as`, `create token`, `certificate`.

use super::{run, shop};
use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::pki::Subject;
use pintle_tests::Kubectl;
use serde_json::json;

/// A controller fills `view`, `edit` and `admin` after the start, each with the rules of the one before and its own.
async fn wait_for_aggregated_roles(kubectl: &Kubectl<'_>) {
    eventually!({
        let admin = run!(kubectl, "get clusterrole admin -o json");
        ["\"pods/log\"", "\"pods/exec\"", "\"rolebindings\""]
            .iter()
            .all(|rule| admin.assert_success().contains(rule))
    })
    .await;
}

#[tokio::test]
async fn auth_commands_show_user_and_rights() {
    shop!(kubectl, server);
    let whoami = run!(kubectl, "auth whoami");
    whoami.prints(&["Username", "kubernetes-admin", "[system:masters system:authenticated]"]);
    run!(kubectl, "auth can-i create pods").is("yes\n");

    let rejected = run!(kubectl, "auth can-i create pods -n shop --as=jane");
    assert_eq!((rejected.ended.code, rejected.ended.stdout.as_str()), (Some(1), "no\n"));

    wait_for_aggregated_roles(&kubectl).await;
    run!(kubectl, "create rolebinding jane -n shop --clusterrole=edit --user=jane").assert_success();
    run!(kubectl, "auth can-i create pods -n shop --as=jane").is("yes\n");
    let rules = run!(kubectl, "auth can-i --list -n shop --as=jane");
    rules.prints(&["selfsubjectreviews.authentication.k8s.io", "deployments.apps", "[/livez]"]);
    server.stop().await;
}

#[tokio::test]
async fn impersonated_users_have_their_own_rights_only() {
    shop!(kubectl, server);
    let jane =
        "User \"jane\" cannot list resource \"configmaps\" in API group \"\" in the namespace \"shop\"";
    run!(kubectl, "get configmaps -n shop --as=jane").assert_failure(jane);
    run!(kubectl, "get configmaps -n shop --as=jane --as-group=system:masters -o name").assert_success();

    run!(kubectl, "create role reader -n shop --verb=get,list --resource=configmaps").assert_success();
    run!(kubectl, "create rolebinding reader -n shop --role=reader --group=readers").assert_success();
    run!(kubectl, "get configmaps -n shop --as=jane --as-group=readers -o name").assert_success();
    run!(kubectl, "delete configmaps --all -n shop --as=jane --as-group=readers")
        .assert_failure("cannot delete");

    // Nobody can grant more than they have.
    wait_for_aggregated_roles(&kubectl).await;
    run!(kubectl, "create rolebinding admins -n shop --clusterrole=admin --group=rbac").assert_success();
    let grant = "all --clusterrole=cluster-admin --user=x --as=x --as-group=rbac";
    run!(kubectl, "create clusterrolebinding {grant}")
        .assert_failure("cannot create resource \"clusterrolebindings\"");
    run!(kubectl, "create rolebinding {grant} -n shop")
        .assert_failure("is attempting to grant RBAC permissions not currently held");
    server.stop().await;
}

#[tokio::test]
async fn tokens_are_created_for_service_accounts() {
    shop!(kubectl, server);
    // A controller creates it after the namespace.
    eventually!(run!(kubectl, "get serviceaccount default -n shop").is_success()).await;
    let token =
        run!(kubectl, "create token default -n shop --duration=20m").assert_success().trim().to_owned();
    assert_eq!(token.split('.').count(), 3, "a JSON Web Token has three parts");
    run!(kubectl, "get --raw /.well-known/openid-configuration").prints(&["\"jwks_uri\""]);
    run!(kubectl, "get --raw /openid/v1/jwks").prints(&["\"use\":\"sig\""]);
    server.stop().await;
}

#[tokio::test]
async fn certificate_signing_requests_are_approved_and_denied() {
    shop!(kubectl, server);
    let request = base64::encode(Subject::default().common_name("jane").request().pem.as_bytes());
    let signer = "kubernetes.io/kube-apiserver-client";

    for (name, action, done, condition) in
        [("yes", "approve", "approved", "Approved"), ("no", "deny", "denied", "Denied")]
    {
        let csr = json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": name},
            "spec": {"request": request, "signerName": signer, "usages": ["client auth"]},
        });
        kubectl.run_with("create -f -", &csr.to_string()).await.assert_success();

        run!(kubectl, "get certificatesigningrequest {name}").prints(&["kubernetes-admin", "Pending"]);
        run!(kubectl, "certificate {action} {name}")
            .is(&format!("certificatesigningrequest.certificates.k8s.io/{name} {done}\n"));
        run!(kubectl, "get certificatesigningrequest {name}").prints(&[condition]);
    }
    server.stop().await;
}
