//! Passwords and tokens. Passwords are stored as bcrypt hashes, as in etcd, so they survive a move in both directions.

use crate::executor;
use crate::node::{Node, Result};
use crate::state_machine::auth::AuthError;
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::command::Login;
use pintle_wire::pintle::command::command::Command;
use std::time::Duration;

/// bcrypt would ignore all further bytes of a password.
const PASSWORD_BYTES_MAX: usize = 72;
/// A token is this many random bytes followed by the name of its user, in base64.
const SECRET_BYTES: usize = 24;

impl Node {
    /// Hashes a new password with a bcrypt cost from 4 to 31.
    pub(crate) async fn hash_password(&self, password: String, cost: u32) -> Result<Bytes> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(AuthError::PasswordTooLong.into());
        }

        let salt = random_bytes()?;
        let hashed = self.run_bcrypt(move || bcrypt::hash_with_salt(password, cost, salt)).await?;
        let hashed =
            hashed.map_err(|error| Error::NotApplied(Reason::Unavailable(error.to_string().into())))?;
        Ok(hashed.format_for_version(bcrypt::Version::TwoA).into())
    }

    /// Checks the password of a user, and returns a new token.
    pub(crate) async fn log_in(&self, name: String, password: String) -> Result<String> {
        // One login at a time for each certificate, so that its wrong passwords keep no other client from logging in.
        let _turn = self.take_long_read_turn().await?;
        // A frozen member may have the last copy of the data, and an operator must be able to log in to save it.
        let is_frozen = self.inner.is_frozen();
        if !is_frozen {
            self.linearize().await?;
        }
        let rights = self.rights();
        if !rights.is_enabled() {
            return Err(AuthError::NotEnabled.into());
        }
        let user = rights.user(&name).ok_or(AuthError::WrongPassword)?;
        if user.options.unwrap_or_default().no_password {
            return Err(AuthError::NoPasswordUser.into());
        }

        // A hash that is empty or malformed matches no password.
        let hash = String::from_utf8_lossy(&user.password).into_owned();
        if !self.run_bcrypt(move || matches!(bcrypt::verify(password, &hash), Ok(true))).await? {
            tracing::warn!(user = name, "login rejected: wrong password");
            return Err(AuthError::WrongPassword.into());
        }

        // The login names the hash that was checked, so it fails if the password has changed meanwhile.
        let secret: [u8; SECRET_BYTES] = random_bytes()?;
        let token = URL_SAFE_NO_PAD.encode([&secret[..], name.as_bytes()].concat());
        let token_hash = Bytes::copy_from_slice(digest(&SHA256, &secret).as_ref());
        let login = Login { user: name, password: user.password.clone(), token_hash };
        if is_frozen {
            self.store().tokens().add(&login);
            return Ok(token);
        }
        let applied = self.inner.propose(Command::Login(login), None).await?;
        self.inner.command_response(applied).map(|_| token)
    }

    /// Returns the user of a token that was created or last used within `ttl`.
    pub(crate) async fn token_user(&self, token: &[u8], ttl: Duration) -> Result<String> {
        let decoded = URL_SAFE_NO_PAD.decode(token).map_err(|_| AuthError::InvalidToken)?;
        let (secret, name) = decoded.split_at_checked(SECRET_BYTES).ok_or(AuthError::InvalidToken)?;
        let name = str::from_utf8(name).map_err(|_| AuthError::InvalidToken)?;

        let is_valid = || self.store().tokens().renew(name, digest(&SHA256, secret).as_ref(), ttl);
        if !is_valid() {
            // The client may have just logged in on another member.
            let _turn = self.take_turn(0).await?;
            self.linearize().await?;
            if !is_valid() {
                return Err(AuthError::InvalidToken.into());
            }
        }
        Ok(name.to_owned())
    }

    /// Runs one hash at a time on another thread. Each takes about 60 ms, and anybody may try to log in.
    async fn run_bcrypt<T: Send + 'static>(&self, hash: impl FnOnce() -> T + Send + 'static) -> Result<T> {
        let permit = crate::node::auth::accounts::acquire(&self.inner.password_hashes, 1).await?;
        let hashing = executor::blocking(move || {
            let _permit = permit;
            hash()
        });
        hashing.await.map_err(|_| Error::NotApplied(Reason::Stopped).into())
    }
}

pub(in crate::node) fn random_bytes<const LENGTH: usize>() -> Result<[u8; LENGTH]> {
    let mut bytes = [0; LENGTH];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|_| Error::NotApplied(Reason::Unavailable("the system has no random numbers".into())))?;
    Ok(bytes)
}
