//! Authentication and authorization: valid and invalid credentials of every kind, anonymous access, kubelets,
//! policy files, and webhooks.

mod authorization_config;
pub(crate) mod authorization_webhook;
mod external_signer;
mod front_proxy;
mod history;
mod jwt;
mod known_faults;
mod nodes;
mod oidc;
mod revocation;
mod rights;
mod routes;
mod service_accounts;
mod tls;
mod token_webhook;
mod tokens;
mod watches;

use pintle_tests::{Apiserver, Protocol, Reply};

/// Name of the user that a token has; "" if the token is rejected, and `system:masters` for members of this
/// group.
async fn user(server: &Apiserver, token: &str) -> String {
    let bearer = format!("Bearer {token}");
    let mut client = server.connect(Protocol::H1).await;
    user_in(&client.get("/api/v1/namespaces", &[("authorization", &bearer)]).await)
}

/// User to whom a list of namespaces was forbidden. Nobody has a role in these tests.
fn user_in(reply: &Reply) -> String {
    match reply.status {
        401 => String::new(),
        200 => "system:masters".to_owned(),
        _ => {
            let message = reply.message();
            let name = message.split('"').nth(1);
            name.unwrap_or_else(|| panic!("{}: {message}", reply.status)).to_owned()
        }
    }
}
