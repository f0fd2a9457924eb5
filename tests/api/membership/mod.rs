//! API servers as members of a cluster: endpoints of the Service `kubernetes`, identity leases, peers with
//! other resources, the balancing of connections, and Events that expire.

mod balancing;
mod cluster;
mod endpoints;
mod events;
mod identity;
mod peers;

use pintle_testkit::eventually;

/// Polls until `state` returns `expected`.
async fn until<T, F>(expected: T, mut state: impl FnMut() -> F)
where
    T: PartialEq + std::fmt::Debug,
    F: Future<Output = T>,
{
    eventually!({
        let found = state().await;
        if found == expected { Ok(()) } else { Err(format!("expected {expected:?}, but found {found:?}")) }
    })
    .await;
}
