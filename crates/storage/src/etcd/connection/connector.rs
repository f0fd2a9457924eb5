//! Background task that keeps a member connected.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use pintle_retry::Backoff;
use pintle_wire::etcdserverpb::StatusRequest;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use super::lag;
use super::member::{Member, SUSPECT_TIME};
use super::pool::Pool;
use super::session::Session;
use crate::dial::{Driver, Transport, error_chain};
use crate::etcd::features::progress_is_trusted;

/// Delays between connection attempts. Short, because calls wait for the next one if no member can be reached.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));

/// Keeps a member connected until storage is replaced.
pub(super) async fn keep_connected(pool: Arc<Pool>, index: usize) {
    tokio::select! {
        never = reconnect(&pool, index) => match never {},
        () = pool.continuity.broken() => {}
    }

    pool.members[index].state.lock().session = None;
    pool.changed.send_modify(|count| *count += 1);
}

/// Connects to a member, and again whenever the connection ends.
async fn reconnect(pool: &Pool, index: usize) -> Infallible {
    let member = &pool.members[index];
    let mut backoff = BACKOFF;
    loop {
        match timeout(pool.session_options.connect_timeout, connect(pool, index)).await {
            Ok(Ok((session, driver))) => {
                backoff.reset();
                member.responded();
                member.state.lock().session = Some(Arc::clone(&session));
                pool.changed.send_modify(|count| *count += 1);
                let ended = tokio::select! {
                    ended = driver => ended,
                    never = lag::compare(pool, &session) => match never {},
                };
                drop(session);
                let reason = ended
                    .err()
                    .map_or_else(|| "the connection was closed".into(), |error| error_chain(&error).into());
                tracing::info!(endpoint = %member.address, %reason, "etcd connection closed; reconnecting");
                let mut state = member.state.lock();
                state.session = None;
                state.failure = Some(reason);
            }
            Ok(Err(reason)) => member.failed(reason),
            Err(_) => member.failed("connection timed out".into()),
        }
        pool.changed.send_modify(|count| *count += 1);
        // With jitter, so that clients do not reconnect in step.
        sleep(backoff.next_delay().mul_f64(rand::random_range(0.5..=1.0))).await;
    }
}

/// Connects, and requests the status to check that the endpoint is a member and to get its version. Then
/// verifies its history.
async fn connect(pool: &Pool, index: usize) -> Result<(Arc<Session>, Driver), Box<str>> {
    let member = &pool.members[index];
    let (transport, mut driver) = pool.dial(&member.address).await.map_err(|error| error_chain(&error))?;
    let open = async {
        let version = ask_status(member, &transport).await?;
        let progress = progress_is_trusted(&version);
        let session = Session::new(index, &transport, &member.address.origin, pool.session_options, progress);
        pool.continuity.verify_member(&member.address, &session).await?;

        member.state.lock().progress = Some(progress);
        tracing::info!(endpoint = %member.address, %version, progress, "connected to etcd");
        Ok::<_, Box<str>>(session)
    };
    let session = tokio::select! {
        session = open => session?,
        ended = &mut driver => {
            return Err(ended.err().map_or_else(|| "it does not support HTTP/2".into(), |error| error_chain(&error).into()));
        }
    };
    Ok((session, driver))
}

/// Requests the member's status. Returns its version; "" if it is unknown.
async fn ask_status(member: &Member, transport: &Transport) -> Result<String, Box<str>> {
    let mut maintenance = MaintenanceClient::with_origin(transport.clone(), member.address.origin.clone());
    let (version, learner, leader) = match maintenance.status(StatusRequest {}).await {
        Ok(status) => {
            let status = status.into_inner();
            (status.version, status.is_learner, status.leader)
        }
        // The endpoint is a member, but does not allow this request.
        Err(status) if matches!(status.code(), Code::Unimplemented | Code::PermissionDenied) => {
            (String::new(), false, 0)
        }
        Err(status) if status.code() == Code::Unauthenticated => (String::new(), false, 0),
        Err(status) => return Err(error_chain(&status).into()),
    };
    let mut state = member.state.lock();
    state.learner = learner;
    state.suspect_until = (leader == 0).then(|| Instant::now() + SUSPECT_TIME);
    Ok(version)
}
