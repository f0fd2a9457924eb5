//! The tokens of users who have logged in with a password, like etcd's simple tokens.
//!
//! A login is an entry of the log, so its token works on every member. The entry has only a hash of the token. Tokens
//! are not part of the stored state: after a restart of the member, a client logs in again.

use crate::state_machine::auth::Rights;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_wire::pintle::command::Login;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of tokens of one user. A further login ends the token that has been unused for longest.
const TOKENS_MAX: usize = 1024;

/// The tokens of each user.
#[derive(Debug, Default)]
pub(crate) struct Tokens(Mutex<HashMap<String, UserTokens>>);

#[derive(Debug, Default)]
struct UserTokens {
    /// The hash of the password with which the user has logged in.
    password: Bytes,
    /// The last use of each token on this member, by the hash of the token.
    last_uses: HashMap<Vec<u8>, Instant>,
}

impl Tokens {
    /// Adds the token of a login.
    pub(crate) fn add(&self, login: &Login) {
        let mut users = self.0.lock();
        let tokens = users.entry(login.user.clone()).or_default();
        tokens.password = Bytes::copy_from_slice(&login.password);

        if tokens.last_uses.len() >= TOKENS_MAX {
            let oldest = tokens.last_uses.values().min().copied();
            tokens.last_uses.retain(|_, last_use| Some(*last_use) != oldest);
        }
        tokens.last_uses.insert(login.token_hash.to_vec(), Instant::now());
    }

    /// Ends the tokens of users who were deleted or have a new password, and all tokens without authentication.
    pub(super) fn retain_valid(&self, rights: &Rights) {
        self.0.lock().retain(|name, tokens| rights.accepts_login(name, &tokens.password));
    }

    /// Records the use of a token. Returns false if it is unknown, or was unused for longer than `ttl`.
    pub(crate) fn renew(&self, user: &str, token_hash: &[u8], ttl: Duration) -> bool {
        let mut users = self.0.lock();
        let last_use = users.get_mut(user).and_then(|tokens| tokens.last_uses.get_mut(token_hash));
        let Some(last_use) = last_use.filter(|last_use| last_use.elapsed() <= ttl) else { return false };

        *last_use = Instant::now();
        true
    }
}
