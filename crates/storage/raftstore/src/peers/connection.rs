//! Connection to one member, established on demand and again after it was lost.

use super::PeerTls;
use crate::raft::PeerError;
use http::Uri;
use parking_lot::Mutex;
use pintle_storage::dial::{Driver, Endpoint, MemberTls, Transport, dial, error_chain};
use pintle_tls::TrustError;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Age from which a rejected connection is replaced. Without it, each heartbeat would cost a handshake.
const REJECTED_AGE_MIN: Duration = Duration::from_secs(1);

/// Connection to a member at any of its URLs.
#[derive(Debug)]
pub(super) struct PeerConnection {
    addresses: Vec<Endpoint>,
    tls: Option<Arc<MemberTls>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    attempt: Option<Attempt>,
    /// The URL at which another member has responded last. It is tried after the others.
    wrong_origin: Option<Uri>,
    /// Each establishes a connection, and then drives it.
    tasks: JoinSet<()>,
}

/// Outcome of a connection attempt; `None` while it lasts.
type Attempt = watch::Receiver<Option<Result<Open, PeerError>>>;

#[derive(Clone)]
struct Open {
    transport: Transport,
    origin: Uri,
    opened: Instant,
}

impl std::fmt::Debug for Open {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Open").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl PeerConnection {
    pub(super) fn new(addresses: Vec<Endpoint>, tls: Option<Arc<MemberTls>>) -> PeerConnection {
        PeerConnection { addresses, tls, state: Mutex::default() }
    }

    /// Returns the connection. Concurrent callers share a connection attempt. It continues when they give up,
    /// because a handshake with a distant member takes longer than some of them wait.
    ///
    /// # Errors
    /// [`PeerError::Unreachable`].
    pub(super) async fn transport(&self) -> Result<(Transport, Uri), PeerError> {
        let mut attempt = self.attempt();
        let outcome = attempt.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());

        let cancelled = || PeerError::Unreachable("the connection attempt was cancelled".to_owned());
        let open = outcome.ok_or_else(cancelled)??;
        Ok((open.transport, open.origin))
    }

    /// Records that another member responds on this connection. It is given up, so that its name is resolved again.
    pub(super) fn note_wrong_member(&self) {
        let mut state = self.state.lock();
        let outcome = state.attempt.as_ref().and_then(|attempt| attempt.borrow().clone());
        if let Some(Ok(open)) = outcome
            && open.opened.elapsed() >= REJECTED_AGE_MIN
        {
            state.attempt = None;
            state.wrong_origin = Some(open.origin);
        }
    }

    /// Returns the last attempt, or starts a new one if that has failed or its connection is closed.
    fn attempt(&self) -> Attempt {
        let mut state = self.state.lock();
        if let Some(attempt) = &state.attempt
            && is_usable(attempt)
        {
            return attempt.clone();
        }

        // A `JoinSet` keeps finished tasks until they are joined.
        while state.tasks.try_join_next().is_some() {}

        let mut addresses = self.addresses.clone();
        addresses.sort_by_key(|address| state.wrong_origin.as_ref() == Some(&address.origin));

        let (outcome, attempt) = watch::channel(None);
        state.tasks.spawn(connect_and_drive(addresses, self.tls.clone(), outcome));
        state.attempt.insert(attempt).clone()
    }
}

fn is_usable(attempt: &Attempt) -> bool {
    let is_running = attempt.has_changed().is_ok();
    match &*attempt.borrow() {
        None => is_running,
        Some(Ok(open)) => !open.transport.is_closed(),
        Some(Err(_)) => false,
    }
}

async fn connect_and_drive(
    addresses: Vec<Endpoint>,
    tls: Option<Arc<MemberTls>>,
    outcome: watch::Sender<Option<Result<Open, PeerError>>>,
) {
    let (open, driver) = match connect(&addresses, tls.as_ref()).await {
        Ok(connected) => connected,
        Err(error) => {
            outcome.send_replace(Some(Err(error)));
            return;
        }
    };

    outcome.send_replace(Some(Ok(open)));
    // The connection closes when nobody has its transport any more.
    drop(outcome);

    if let Err(error) = driver.await {
        tracing::debug!(%error, "connection to another member closed");
    }
}

async fn connect(addresses: &[Endpoint], tls: Option<&Arc<MemberTls>>) -> Result<(Open, Driver), PeerError> {
    let mut why = "the member has no peer URL".to_owned();
    for address in addresses {
        // As in etcd, the scheme of the URL decides: a member with certificates can also reach members without TLS.
        let tls = if address.uses_tls() { tls } else { None };
        if address.uses_tls() && tls.is_none() {
            why = format!("{address}: this member has no peer certificates (--peer-cert-file)");
            continue;
        }

        match timeout(CONNECT_TIMEOUT, dial(address, tls)).await {
            Ok(Ok((transport, driver))) => {
                return Ok((
                    Open { transport, origin: address.origin.clone(), opened: Instant::now() },
                    driver,
                ));
            }
            Ok(Err(error)) => why = with_advice(&error, format!("{address}: {error}")),
            Err(_) => why = format!("{address}: connection timed out"),
        }
    }
    Err(PeerError::Unreachable(why))
}

/// Adds the responsible flags to the TLS errors of this member's connections. The rejected member must log the cause,
/// because the other one can't identify it.
#[derive(Clone, Copy, Debug)]
pub(super) struct TlsAdvice {
    /// Whether the member uses TLS without a client certificate.
    lacks_certificate: bool,
}

impl TlsAdvice {
    pub(super) fn new(tls: &PeerTls) -> TlsAdvice {
        TlsAdvice { lacks_certificate: *tls != PeerTls::default() && tls.certificate.is_none() }
    }

    /// Returns the error of a lost connection with advice. In TLS 1.3 a server rejects a client only after the
    /// handshake, and the reason is lost if the client is sending at that time.
    pub(super) fn explain_broken(self, error: &(dyn Error + 'static)) -> String {
        let text = pintle_tls::tls_error_text(error).unwrap_or_else(|| error_chain(error));

        if self.lacks_certificate && TrustError::of(error).is_none() {
            return format!(
                "this member has no client certificate: set --peer-cert-file and --peer-key-file if others require \
                 one ({text})"
            );
        }
        with_advice(error, text)
    }
}

/// Adds advice to the `text` of a connection's error, if a certificate was not trusted.
fn with_advice(error: &(dyn Error + 'static), text: String) -> String {
    let advice = match TrustError::of(error) {
        None => return text,
        Some(TrustError::CertificateRequired) => {
            "it requires a client certificate: set --peer-cert-file and --peer-key-file"
        }
        Some(TrustError::UntrustedByPeer) => {
            "it does not trust this member's certificate: both need the same CA (--peer-trusted-ca-file)"
        }
        Some(TrustError::UntrustedPeer) => {
            "its certificate was issued by another CA than --peer-trusted-ca-file"
        }
    };
    format!("{advice} ({text})")
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use rustls::AlertDescription;
    use std::io;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn an_attempt_continues_after_its_caller_has_given_up() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let connection = PeerConnection::new(vec![Endpoint::parse(&url).unwrap()], None);

        assert!(connection.transport().now_or_never().is_none());

        let (mut socket, _) = listener.accept().await.unwrap();
        let mut preface = [0; 14];
        socket.read_exact(&mut preface).await.unwrap();
        assert_eq!(&preface, b"PRI * HTTP/2.0");
        assert!(matches!(connection.transport().now_or_never(), Some(Ok(_))));
    }

    #[test]
    fn names_the_flags_for_a_rejected_certificate() {
        let advice = |certificate: Option<&str>| {
            let file = |path: &str| pintle_tls::Pem::File(path.into());
            TlsAdvice::new(&PeerTls {
                ca: Some(file("ca.crt")),
                certificate: certificate.map(file),
                key: None,
            })
        };

        let alert = io::Error::other(rustls::Error::AlertReceived(AlertDescription::CertificateRequired));
        assert!(advice(None).explain_broken(&alert).contains("requires a client certificate"));

        let broken = io::Error::other("broken pipe");
        assert!(advice(None).explain_broken(&broken).contains("--peer-cert-file"));
        assert_eq!(advice(Some("member.crt")).explain_broken(&broken), "broken pipe");
        assert_eq!(TlsAdvice::new(&PeerTls::default()).explain_broken(&broken), "broken pipe");
    }
}
