//! Fills the Secrets of the type `kubernetes.io/service-account-token`, and deletes those whose
//! ServiceAccount does not exist.
//!
//! Upstream: serviceaccount.TokensController

use super::lister::Lister;
use super::queue::{Queue, Synced};
use super::root_ca;
use parking_lot::Mutex;
use pintle_auth::TokenIssuer;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, Status, Str, Value, base64, names};
use pintle_watchcache::{EventKind, Freshness, WatchEvent};
use std::collections::BTreeMap;
use std::sync::Arc;

const TYPE: &str = "kubernetes.io/service-account-token";
const ACCOUNT_NAME: &[&str] = &["metadata", "annotations", "kubernetes.io/service-account.name"];
const ACCOUNT_UID: &[&str] = &["metadata", "annotations", "kubernetes.io/service-account.uid"];

/// A Secret with a token, and the ServiceAccount that it names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Token {
    namespace: Str,
    name: Str,
    account: Str,
    /// "" if any ServiceAccount with the name will do.
    account_uid: Str,
}

struct TokensController<'a> {
    client: ControllerClient<'a>,
    issuer: &'a TokenIssuer,
    secrets: Lister,
    accounts: Lister,
    queue: Queue<Token>,
    /// By the namespace and name of the Secret.
    known: Mutex<BTreeMap<(Str, Str), Token>>,
}

/// Does nothing if the server has no key to sign tokens.
pub(super) async fn run(server: Arc<Server>) {
    let Some(issuer) = &server.access.authentication.token_issuer else { return };
    if issuer.external_signer().is_some() {
        tracing::warn!(
            "legacy token Secrets are not filled, because the external signer limits the lifetime of tokens"
        );
        return;
    }

    let controller = TokensController {
        client: ControllerClient { server: &server, name: ControllerClient::TOKENS },
        issuer,
        secrets: Lister::built_in(&server, "", "secrets"),
        accounts: Lister::built_in(&server, "", "serviceaccounts"),
        queue: Queue::new("serviceaccount_tokens_secret"),
        known: Mutex::default(),
    };

    tokio::join!(
        controller.secrets.watch_events(|event| controller.observe_secret(event)),
        controller.accounts.watch_events(|event| controller.observe_account(event)),
        controller.queue.run(|token| controller.sync(token)),
    );
}

impl Token {
    /// `None` for a Secret of another type.
    fn of(secret: &Value) -> Option<Token> {
        if secret.text_at(&["type"]) != TYPE {
            return None;
        }

        Some(Token {
            namespace: secret.namespace().into(),
            name: secret.name().into(),
            account: secret.text_at(ACCOUNT_NAME).into(),
            account_uid: secret.text_at(ACCOUNT_UID).into(),
        })
    }
}

impl TokensController<'_> {
    fn observe_secret(&self, event: &WatchEvent) {
        let key = (Str::from(event.entry.namespace()), Str::from(event.entry.name()));
        if event.kind == EventKind::Deleted {
            if let Some(token) = self.known.lock().remove(&key) {
                self.queue.add(token);
            }
            return;
        }

        // Nobody can read a Secret that can't be decoded, so it needs no token.
        let Ok(secret) = self.secrets.decode(&event.entry) else { return };
        if let Some(token) = Token::of(&secret) {
            self.known.lock().insert(key, token.clone());
            self.queue.add(token);
        }
    }

    fn observe_account(&self, event: &WatchEvent) {
        let namespace = event.entry.namespace();
        let known = self.known.lock();

        let following = known.range((Str::from(namespace), Str::new())..).map(|(_, token)| token);
        for token in following.take_while(|token| token.namespace == namespace) {
            if token.account == event.entry.name() {
                self.queue.add(token.clone());
            }
        }
    }

    async fn sync(&self, token: Token) -> Synced {
        let secret = self.secrets.get(&token.namespace, &token.name, Freshness::Any).await?;
        // The event of that change adds another key.
        if secret.as_ref().is_some_and(|secret| Token::of(secret).as_ref() != Some(&token)) {
            return Ok(None);
        }

        // kube-controller-manager can't ask for such an account, so it keeps the Secret.
        if !names::path_segment_name(&token.account).is_empty() {
            return Ok(None);
        }

        match (secret, self.account(&token).await?) {
            (Some(secret), Some(account)) => {
                self.fill(&secret, &account).await?;
                return Ok(Some(root_ca::INTERVAL));
            }
            (Some(secret), None) => self.client.delete(&self.secrets.endpoint, &secret, None).await?,
            (None, Some(account)) => {
                let remove = |account: &mut Value| remove_reference(account, &token.name);
                self.client.change(&self.accounts.endpoint, &account, remove).await?;
            }
            (None, None) => {}
        }
        Ok(None)
    }

    /// Only a consistent read shows that there is none.
    async fn account(&self, token: &Token) -> Result<Option<Value>, Status> {
        for freshness in [Freshness::Any, Freshness::Latest] {
            if let Some(account) = self.accounts.get(&token.namespace, &token.account, freshness).await?
                && (token.account_uid.is_empty() || token.account_uid == account.uid())
            {
                return Ok(Some(account));
            }
        }
        Ok(None)
    }

    /// Upstream: TokensController.generateTokenIfNeeded
    async fn fill(&self, secret: &Value, account: &Value) -> Result<(), Status> {
        let encode = |text: &str| base64::encode(text.as_bytes());
        let current = |key: &str| secret.text_at(&["data", key]);

        let mut missing = Vec::new();
        let bundle = encode(&root_ca::bundle(self.client.server).await?);
        if current("ca.crt") != bundle {
            missing.push(("ca.crt", bundle));
        }
        if current("namespace").is_empty() {
            missing.push(("namespace", encode(secret.namespace())));
        }
        if current("token").is_empty() {
            let signed = self.issuer.sign_legacy(account, secret);
            let token = signed.map_err(|_| Status::internal("token signing failed"))?;
            missing.push(("token", encode(&token)));
        }
        if missing.is_empty() {
            return Ok(());
        }

        let mut filled = secret.clone();
        for (key, value) in missing {
            if let Some(slot) = filled.entry_at(&["data", key]) {
                *slot = value.into();
            }
        }

        if let Some(slot) = filled.entry_at(ACCOUNT_UID) {
            *slot = account.uid().into();
        }
        self.client.update_if(&self.secrets.endpoint, filled, Vec::new()).await?;
        Ok(())
    }
}

fn remove_reference(account: &mut Value, secret: &str) {
    if let Some(Value::List(all)) = account.as_map_mut().and_then(|account| account.get_mut("secrets")) {
        *all = all.iter().filter(|reference| reference.text_at(&["name"]) != secret).cloned().collect();
    }
}
