//! Connections to the members of a storage cluster.

use super::args::ConnectionArgs;
use super::prompt;
use super::request_error::{RequestError, with_advice};
use futures_util::future::join_all;
use pintle_command::errln;
use pintle_command::etcd::{self, EtcdServers};
use pintle_command::failure::{Failure, failed};
use pintle_storage::dial::{Endpoint, MemberTls, TlsFiles, Transport, dial, error_chain};
use pintle_storage::etcd::Etcd;
use pintle_wire::etcdserverpb::auth_client::AuthClient;
use pintle_wire::etcdserverpb::cluster_client::ClusterClient;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::lease_client::LeaseClient;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::{
    AuthenticateRequest, Member, MemberListRequest, MemberListResponse, RangeRequest, StatusRequest,
};
use pintle_wire::pintle::tenants::tenants_client::TenantsClient;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::{Response, Status};

/// Largest response, as in etcdctl.
const RESPONSE_MAX: usize = i32::MAX as usize;

/// Endpoints of a cluster, and how to connect to them.
pub(super) struct Cluster {
    addresses: Vec<Endpoint>,
    tls: Option<Arc<MemberTls>>,
    login: Option<AuthenticateRequest>,
    dial_timeout: Duration,
    command_timeout: Duration,
}

/// Connection to one member; closed when dropped.
pub(super) struct Connection {
    /// URL of the endpoint.
    pub(super) endpoint: String,
    pub(super) kv: KvClient<Transport>,
    pub(super) cluster: ClusterClient<Transport>,
    pub(super) maintenance: MaintenanceClient<Transport>,
    pub(super) lease: LeaseClient<Transport>,
    pub(super) watch: WatchClient<Transport>,
    pub(super) auth: AuthClient<Transport>,
    pub(super) tenants: TenantsClient<Transport>,
    limit: Duration,
    _driver: JoinSet<()>,
}

/// What a command does if a member responds, but no quorum confirms its member list.
#[derive(Clone, Copy)]
pub(super) enum WithoutQuorum {
    /// For commands that must not miss a member.
    Fail,
    /// For commands that help to find out why the quorum is lost.
    UseLocalList,
}

/// Members that a command is for.
pub(super) struct Targets {
    pub(super) addresses: Vec<Endpoint>,
    /// Members without client URLs, which they publish at their first start.
    unstarted: Vec<Member>,
}

impl Targets {
    /// Fails if a voting member could not be asked. A learner is added before it can start, and counts for no quorum.
    pub(super) fn require_all_voters(&self) -> Result<(), Failure> {
        let mut voters = Vec::new();
        for member in &self.unstarted {
            if member.is_learner {
                errln!("warning: the learner {:x} has published no client URLs, and was skipped", member.id);
            } else {
                voters.push(format!("{:x}", member.id));
            }
        }

        if voters.is_empty() {
            return Ok(());
        }
        Err(failed(format!(
            "voting members have published no client URLs, and were skipped: {}\n\
             help: start or remove them; `pintle ctl member list` shows their peer URLs",
            voters.join(", ")
        )))
    }
}

/// Client of all these endpoints, for work that outlasts the failure of a member.
pub(super) fn storage_client(
    connection: &ConnectionArgs,
    endpoints: &[String],
    prefix: &str,
) -> Result<Etcd, Failure> {
    if connection.user.as_ref().is_some_and(|user| !user.is_empty()) {
        return Err(Failure::with_help(
            "this command can't log in with a password",
            "remove --user and ETCDCTL_USER, and set --cert and --key to the certificate of a user with the role root",
        ));
    }
    if connection.cert.is_some() != connection.key.is_some() {
        return Err(failed("--cert and --key must be set together"));
    }

    let with_scheme = |endpoint: &str| {
        let scheme = if connection.insecure_transport || endpoint.contains("://") { "" } else { "https://" };
        format!("{scheme}{endpoint}")
    };
    let servers = EtcdServers {
        servers: endpoints.iter().map(|endpoint| with_scheme(endpoint.trim())).collect(),
        ca: connection.cacert.clone(),
        certificate: connection.cert.clone().zip(connection.key.clone()),
    };

    let mut options = etcd::options(&servers, prefix);
    options.connect_timeout = connection.dial_timeout;
    options.call_timeout = connection.dial_timeout.saturating_add(connection.command_timeout);
    options.range_timeout = options.range_timeout.max(options.call_timeout);

    Etcd::new(options)
        .map_err(|error| Failure::with_help(error, "check the client URLs, --cacert, --cert and --key"))
}

/// The files of `--cacert`, `--cert` and `--key`.
pub(super) fn tls_files(args: &ConnectionArgs) -> TlsFiles {
    let [ca, certificate, key] =
        [&args.cacert, &args.cert, &args.key].map(|path| path.clone().map(Into::into));
    TlsFiles { ca, certificate, key }
}

impl Cluster {
    /// Members with `https://` URLs, for a command without connection flags.
    pub(super) fn with_tls(
        urls: &[String],
        files: TlsFiles,
        time_limit: Duration,
    ) -> Result<Cluster, Failure> {
        Ok(Cluster {
            addresses: urls.iter().map(|url| address(url, true)).collect::<Result<_, _>>()?,
            tls: Some(Arc::new(MemberTls::load(files).map_err(failed)?)),
            login: None,
            dial_timeout: time_limit,
            command_timeout: time_limit,
        })
    }

    /// Reads the connection flags.
    pub(super) fn of(args: &ConnectionArgs) -> Result<Cluster, Failure> {
        let secure = args.cacert.is_some() || args.cert.is_some() || !args.insecure_transport;
        let addresses = args.endpoints.iter().map(|endpoint| address(endpoint.trim(), secure));
        let addresses: Vec<Endpoint> = addresses.collect::<Result<_, _>>()?;

        let tls = if secure || addresses.iter().any(Endpoint::uses_tls) {
            let source = MemberTls::load(tls_files(args))
                .map_err(|error| Failure::with_help(error, "--cacert, --cert and --key must be PEM files"))?;
            Some(Arc::new(source))
        } else {
            None
        };

        let ConnectionArgs { dial_timeout, command_timeout, .. } = *args;
        Ok(Cluster { addresses, tls, login: login(args)?, dial_timeout, command_timeout })
    }

    /// The common name in the certificate at a URL. `None` unless it presents one in time that `--cacert` verifies.
    pub(super) async fn certificate_name(&self, url: &str) -> Option<String> {
        let endpoint = Endpoint::parse(url).ok()?;
        timeout(self.dial_timeout, self.tls.as_ref()?.common_name(&endpoint)).await.ok()?
    }

    /// Endpoints of the flags or, if `all`, the client URLs of all members.
    pub(super) async fn targets(&self, all: bool, without_quorum: WithoutQuorum) -> Result<Targets, Failure> {
        let of_flags = Targets { addresses: self.addresses.clone(), unstarted: Vec::new() };
        if !all {
            return Ok(of_flags);
        }

        let mut connection = self.connect_best().await?;
        let members = connection.member_list(without_quorum).await?.members;

        let urls = members.iter().flat_map(|member| &member.client_ur_ls);
        let secure = self.tls.is_some();
        let addresses: Vec<Endpoint> = urls.map(|url| address(url, secure)).collect::<Result<_, _>>()?;

        // Embedded storage does not publish its Unix socket.
        if addresses.is_empty() && members.len() == 1 {
            return Ok(of_flags);
        }
        if addresses.is_empty() {
            return Err(failed(
                "no member has published its client URLs\nhelp: list the members in --endpoints, without --cluster",
            ));
        }

        let unstarted = members.into_iter().filter(|member| member.client_ur_ls.is_empty()).collect();
        Ok(Targets { addresses, unstarted })
    }

    /// Connects to the first member that serves or, if none does, to the first that accepts a connection.
    pub(super) async fn connect_any(&self) -> Result<Connection, Failure> {
        let mut lines = Vec::new();
        let mut errors = Vec::new();
        let mut first = None;
        for address in &self.addresses {
            match self.connect(address).await {
                Ok(mut connection) => {
                    if self.addresses.len() == 1 || connection.serves().await {
                        return Ok(connection);
                    }
                    first.get_or_insert(connection);
                }
                // Every member would respond in the same way.
                Err(error @ RequestError::WrongPassword) => {
                    return Err(failed(with_advice(&format!("{address}: {error}"), &[error])));
                }
                Err(error) => {
                    lines.push(format!("can't reach {address}: {error}"));
                    errors.push(error);
                }
            }
        }

        first.ok_or_else(|| failed(with_advice(&lines.join("\n"), &errors)))
    }

    /// Connects to the member with the highest revision, which needs no quorum; to any if none reports its status.
    pub(super) async fn connect_furthest(&self) -> Result<Connection, Failure> {
        let with_progress = async |address: &Endpoint| {
            let mut connection = self.connect(address).await.ok()?;
            let status =
                within(self.command_timeout, connection.maintenance.status(StatusRequest {})).await.ok()?;
            Some((connection, (status.header?.revision, status.raft_applied_index)))
        };

        let members = join_all(self.addresses.iter().map(with_progress)).await;
        match members.into_iter().flatten().min_by_key(|(_, progress)| Reverse(*progress)) {
            Some((connection, _)) => Ok(connection),
            None => self.connect_any().await,
        }
    }

    /// Connects to a current member, or to any if none has a quorum.
    pub(super) async fn connect_best(&self) -> Result<Connection, Failure> {
        if self.addresses.len() > 1
            && let Ok((connection, _)) = self.connect_current().await
        {
            return Ok(connection);
        }
        self.connect_any().await
    }

    /// Connects to a member that has all acknowledged writes, and returns its revision, too. The highest one
    /// decides: a member that has lost its disk may have founded an empty cluster, whose reads are linearizable.
    ///
    /// # Errors
    /// One line for each endpoint, and the advice.
    pub(super) async fn connect_current(&self) -> Result<(Connection, i64), String> {
        let outcomes = join_all(self.addresses.iter().map(|address| self.connect_and_read(address))).await;

        let mut current = Vec::new();
        let mut lines = Vec::new();
        let mut errors = Vec::new();
        for (address, outcome) in self.addresses.iter().zip(outcomes) {
            match outcome {
                Ok(member) => current.push(member),
                Err(error) => {
                    lines.push(format!("{address}: {error}"));
                    errors.push(error);
                }
            }
        }

        let newest = current.into_iter().min_by_key(|(_, revision)| Reverse(*revision));
        newest.ok_or_else(|| with_advice(&lines.join("\n"), &errors))
    }

    /// Connects to one endpoint, and returns the revision of a linearizable read.
    pub(super) async fn connect_and_read(
        &self,
        address: &Endpoint,
    ) -> Result<(Connection, i64), RequestError> {
        let mut connection = self.connect(address).await?;
        let revision = connection.current_revision().await?;
        Ok((connection, revision))
    }

    /// Connects to one endpoint.
    pub(super) async fn connect(&self, address: &Endpoint) -> Result<Connection, RequestError> {
        let tls = if address.uses_tls() { self.tls.as_ref() } else { None };
        if address.uses_tls() && tls.is_none() {
            return Err(RequestError::Connection("the endpoint uses TLS: set --cacert".to_owned()));
        }

        let Ok(dialed) = timeout(self.dial_timeout, dial(address, tls)).await else {
            return Err(RequestError::Connection(format!("no connection within {:?}", self.dial_timeout)));
        };
        let (mut transport, driver) =
            dialed.map_err(|error| RequestError::Connection(error_chain(&error)))?;

        let mut driver_task = JoinSet::new();
        driver_task.spawn(async move {
            // Calls on the connection report its errors.
            drop(driver.await);
        });

        let origin = address.origin.clone();
        if let Some(login) = &self.login {
            let mut auth = AuthClient::with_origin(transport.clone(), origin.clone());
            match within(self.command_timeout, auth.authenticate(login.clone())).await {
                Ok(response) => {
                    let invalid =
                        |_| RequestError::Response("the member has sent an invalid token".to_owned());
                    transport = transport.with_token(response.token.parse().map_err(invalid)?);
                }
                // As in etcdctl, a script with a user also works before authentication is enabled.
                Err(RequestError::Response(text)) if text == "etcdserver: authentication is not enabled" => {}
                Err(error) => return Err(error),
            }
        }

        Ok(Connection {
            endpoint: address.to_string(),
            kv: KvClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(RESPONSE_MAX),
            cluster: ClusterClient::with_origin(transport.clone(), origin.clone()),
            maintenance: MaintenanceClient::with_origin(transport.clone(), origin.clone()),
            lease: LeaseClient::with_origin(transport.clone(), origin.clone()),
            auth: AuthClient::with_origin(transport.clone(), origin.clone()),
            tenants: TenantsClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(RESPONSE_MAX),
            watch: WatchClient::with_origin(transport, origin).max_decoding_message_size(RESPONSE_MAX),
            limit: self.command_timeout,
            _driver: driver_task,
        })
    }
}

impl Connection {
    /// Timeout of requests.
    pub(super) fn timeout(&self) -> Duration {
        self.limit
    }

    /// Sends a request, and waits for its response. An error names the endpoint.
    pub(super) async fn call<T>(
        &mut self,
        request: impl AsyncFnOnce(&mut Connection) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let limit = self.limit;
        let response = within(limit, request(self)).await;
        response.map_err(|error| self.failure(&error))
    }

    /// Revision of a linearizable read, which a member only serves if it has all acknowledged writes.
    pub(super) async fn current_revision(&mut self) -> Result<i64, RequestError> {
        let read = RangeRequest { key: "health".into(), ..RangeRequest::default() };
        let response = within(self.limit, self.kv.range(read)).await?;
        match response.header {
            Some(header) => Ok(header.revision),
            None => Err(RequestError::Response("the response has no header".to_owned())),
        }
    }

    /// Whether the member takes a linearizable read as far as the check of the user's rights.
    async fn serves(&mut self) -> bool {
        matches!(self.current_revision().await, Ok(_) | Err(RequestError::Denied | RequestError::NoUser))
    }

    /// Members of the cluster.
    pub(super) async fn member_list(
        &mut self,
        without_quorum: WithoutQuorum,
    ) -> Result<MemberListResponse, Failure> {
        let confirmed = self.cluster.member_list(MemberListRequest { linearizable: true });
        let error = match within(self.limit, confirmed).await {
            Ok(listed) => return Ok(listed),
            Err(error) => error,
        };

        // The member responds to this request by itself, which tells a lost quorum from a bad connection.
        let local = self.cluster.member_list(MemberListRequest { linearizable: false });
        let Ok(listed) = within(self.limit, local).await else {
            return Err(self.failure(&error));
        };

        let problem = format!("{} responds, but no quorum has confirmed its member list", self.endpoint);
        match without_quorum {
            WithoutQuorum::Fail => Err(failed(format!(
                "{problem}\nhelp: `pintle ctl endpoint status --cluster` shows which members are down"
            ))),
            WithoutQuorum::UseLocalList => {
                errln!("warning: {problem}, which may be outdated");
                Ok(listed)
            }
        }
    }

    /// Error of a request on this connection.
    pub(super) fn failure(&self, error: &RequestError) -> Failure {
        let problem = format!("{}: {error}", self.endpoint);
        match error.help() {
            Some(help) => Failure::with_help(problem, help),
            None => Failure::Other(problem),
        }
    }
}

/// Waits for the response of a request, at most for `limit`.
pub(super) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, RequestError> {
    match timeout(limit, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(status.into()),
        Err(_) => Err(RequestError::Timeout(limit)),
    }
}

fn login(args: &ConnectionArgs) -> Result<Option<AuthenticateRequest>, Failure> {
    let Some(user) = args.user.as_deref().filter(|user| !user.is_empty()) else { return Ok(None) };
    let (name, password) = match (&args.password, user.split_once(':')) {
        (Some(password), _) if !password.is_empty() => (user, password.clone()),
        (_, Some((name, password))) => (name, password.to_owned()),
        (_, None) => (user, prompt::password("Password: ")?),
    };
    Ok(Some(AuthenticateRequest { name: name.to_owned(), password }))
}

/// Parses an endpoint, whose scheme may be omitted, as in etcdctl.
fn address(endpoint: &str, secure: bool) -> Result<Endpoint, Failure> {
    let parsed = if endpoint.contains("://") {
        Endpoint::parse(endpoint)
    } else {
        Endpoint::parse(&format!("{}://{endpoint}", if secure { "https" } else { "http" }))
    };
    parsed.map_err(|error| Failure::with_help(error, "a valid endpoint is http://127.0.0.1:2379"))
}
