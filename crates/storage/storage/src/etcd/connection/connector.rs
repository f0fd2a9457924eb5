//! Background task that keeps a member connected.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use pintle_retry::Backoff;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use pintle_wire::etcdserverpb::{StatusRequest, StatusResponse};
use pintle_wire::pintle::batch;
use pintle_wire::pintle::batch::batch_client::BatchClient;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::MetadataMap;
use tonic::{Code, Response};

use super::member::{Member, SUSPECT_TIME};
use super::pool::Pool;
use super::session::Session;
use super::verdict;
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
    // Tasks of their own: a driver ends when its member begins to stop, before the last responses.
    let mut call_streams = JoinSet::new();
    loop {
        while call_streams.try_join_next().is_some() {}

        match timeout(pool.session_options.connect_timeout, connect(pool, index, &mut call_streams)).await {
            Ok(Ok((session, driver))) => {
                backoff.reset();
                member.responded();
                member.state.lock().session = Some(Arc::clone(&session));
                pool.changed.send_modify(|count| *count += 1);

                let ended = tokio::select! {
                    ended = driver => ended,
                    never = verdict::monitor(pool, &session) => match never {},
                };
                drop(session);

                let reason: Box<str> = match ended {
                    Ok(()) => "the connection was closed".into(),
                    Err(error) => error_chain(&error).into(),
                };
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
/// verifies its history, and starts the stream for calls if the member offers it.
async fn connect(
    pool: &Pool,
    index: usize,
    call_streams: &mut JoinSet<()>,
) -> Result<(Arc<Session>, Driver), Box<str>> {
    let member = &pool.members[index];
    let (transport, mut driver) = pool.dial(&member.address).await.map_err(|error| error_chain(&error))?;

    let open = async {
        let MemberFeatures { version, has_batch, id, leader } = fetch_status(member, &transport).await?;
        let progress = progress_is_trusted(&version);
        let session =
            Session::new(index, id, &transport, &member.address.origin, pool.session_options, progress);
        pool.continuity.verify_member(&member.address, &session).await?;
        pool.note_leader(leader);

        if has_batch {
            let client = BatchClient::with_origin(transport.clone(), member.address.origin.clone())
                .max_decoding_message_size(pool.session_options.response_bytes);
            call_streams.spawn(Arc::clone(&session.calls).run(client));
        }

        member.state.lock().progress = Some(progress);
        tracing::info!(endpoint = %member.address, %version, progress, "connected to etcd");
        Ok::<_, Box<str>>(session)
    };

    // The requests of `open` only make progress while the driver is polled.
    let session = tokio::select! {
        session = open => session?,
        ended = &mut driver => {
            let reason: Box<str> = match ended {
                Ok(()) => "it does not support HTTP/2".into(),
                Err(error) => error_chain(&error).into(),
            };
            return Err(reason);
        }
    };
    Ok((session, driver))
}

/// Features that a member reports in its status.
struct MemberFeatures {
    /// Empty if it is unknown.
    version: String,
    has_batch: bool,
    /// See [`Session::id`].
    id: Option<u64>,
    /// 0 if it knows none.
    leader: u64,
}

/// Requests the member's status.
async fn fetch_status(member: &Member, transport: &Transport) -> Result<MemberFeatures, Box<str>> {
    let mut maintenance = MaintenanceClient::with_origin(transport.clone(), member.address.origin.clone());
    let response = match maintenance.status(StatusRequest {}).await {
        Ok(response) => response,
        Err(status) => match status.code() {
            // The endpoint is a member, but does not allow this request.
            Code::Unimplemented | Code::PermissionDenied | Code::Unauthenticated => {
                Response::new(StatusResponse::default())
            }
            _ => return Err(error_chain(&status).into()),
        },
    };

    let has_batch = offers_batch(response.metadata());
    let status = response.into_inner();
    let id = status.header.as_ref().map(|header| header.member_id).filter(|id| has_batch && *id != 0);

    let mut state = member.state.lock();
    state.learner = status.is_learner;
    state.suspect_until = if status.leader == 0 { Some(Instant::now() + SUSPECT_TIME) } else { None };
    Ok(MemberFeatures { version: status.version, has_batch, id, leader: status.leader })
}

/// Whether the metadata of a status response offers the stream for calls, and has no sign of an HTTP proxy. Those limit
/// the size and duration of a request, so they would cut the stream while it carries writes.
fn offers_batch(metadata: &MetadataMap) -> bool {
    let is_proxied = metadata.contains_key("server") || metadata.contains_key("via");
    metadata.contains_key(batch::OFFERED) && !is_proxied
}
