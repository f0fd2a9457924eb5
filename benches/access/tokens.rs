//! Authentication by a token: one that is cached, as in most requests of controllers and pods, and the signature of one
//! that is not.

use divan::{Bencher, black_box};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pintle_auth::{Algorithm, Jwt, KeySet, PublicKey, TokenAuthenticator, TokenError, TokenUser, Tokens};
use pintle_meta::Value;
use pintle_meta::value::parse;

/// Token of a pod, with the claims that an API server issues, and its key.
const TOKEN: &str = include_str!("../../tests/fuzz/data/token.txt");
const KEY: &str = include_str!("../../tests/fuzz/data/key.json");

/// Verifies the signature only.
#[derive(Debug)]
struct Signed(KeySet);

impl Signed {
    fn new() -> Signed {
        let key = parse(KEY.as_bytes()).expect("it is JSON");
        Signed(KeySet::new(vec![PublicKey::from_jwk(&key).expect("it is a key")]))
    }

    fn verify(&self, token: &str) -> Option<Value> {
        self.0.verify(&Jwt::parse(token)?, &Algorithm::ALL).ok().cloned()
    }
}

impl TokenAuthenticator for Signed {
    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        std::future::ready(Ok(self.verify(token).map(|_claims| TokenUser::default()))).boxed()
    }
}

#[divan::bench]
fn cached_token(bencher: Bencher<'_, '_>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    let tokens = Tokens::new(vec![Box::new(Signed::new())], vec!["api".to_owned()], &Default::default());
    let _runtime = runtime.enter();

    bencher.bench_local(|| {
        let user = tokens.authenticate(black_box(TOKEN.trim())).now_or_never();
        user.expect("nothing blocks").expect("it is valid")
    });
}

#[divan::bench]
fn signature(bencher: Bencher<'_, '_>) {
    let signed = Signed::new();
    bencher.bench(|| signed.verify(black_box(TOKEN.trim())).expect("it is valid"));
}
