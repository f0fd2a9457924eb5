//! Both tools log in with each form of credentials that a kubeconfig can have.

use super::{RUN_MAX, start_server, verify, write_kubeconfig};
use base64::prelude::{BASE64_STANDARD, Engine};
use pintle_meta::value::parse;
use pintle_testkit::eventually;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{
    Directory, Identity, Planned, Protocol, Server, WebhookServer, issue_clients, pintle_load,
};
use serde_json::json;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;

/// Credential plugin that prints `first.json` once, and then `later.json`.
const PLUGIN: &str = r#"cd "$DIRECTORY"
echo "$KUBERNETES_EXEC_INFO" > info.json
if [ -e first.json ]; then cat first.json; rm first.json; else cat later.json; fi
"#;

#[derive(Clone, Copy, Debug)]
enum Tool {
    Load,
    Verify,
}

/// One tool and a directory with the files of a kubeconfig.
struct Login<'a> {
    tool: Tool,
    server: &'a Server,
    /// Of an administrator.
    token: &'a str,
    directory: Directory,
}

impl Login<'_> {
    fn read(&self, path: impl AsRef<Path>) -> String {
        fs::read_to_string(self.directory.path().join(path)).unwrap()
    }

    /// Writes a kubeconfig with these further fields of the cluster, and these of the user.
    fn kubeconfig(&self, cluster: &str, user: &str) -> PathBuf {
        fs::copy(self.server.pki("ca.crt"), self.directory.path().join("server-ca.crt")).unwrap();
        let address = self.server.address;
        let cluster = format!("server: 'https://{address}', certificate-authority: server-ca.crt, {cluster}");

        write_kubeconfig(&self.directory, &cluster, user)
    }

    async fn run(&self, kubeconfigs: &[PathBuf], flags: &[&str]) -> ProgramOutput {
        let mut command = match self.tool {
            Tool::Verify => verify(&self.directory, "--duration=1ms --scenarios=objects"),
            Tool::Load => {
                let mut command = Command::new(pintle_load());
                command.arg("clean");
                command
            }
        };
        command.env("KUBECONFIG", std::env::join_paths(kubeconfigs).unwrap()).args(flags);
        program::run(command, "", RUN_MAX).await
    }

    async fn succeeds(&self, cluster: &str, user: &str) {
        let ended = self.run(&[self.kubeconfig(cluster, user)], &[]).await;
        assert_eq!(ended.code, Some(0), "{:?}: {ended:#?}", self.tool);
    }

    async fn assert_failure(&self, cluster: &str, user: &str, expected: &str) {
        let ended = self.run(&[self.kubeconfig(cluster, user)], &[]).await;

        let code = match self.tool {
            Tool::Load => 1,
            Tool::Verify => 2,
        };
        assert_eq!(ended.code, Some(code), "{ended:#?}");
        assert!(ended.stderr.contains(expected) && !ended.stderr.contains("s3cret"), "{ended:#?}");
    }

    async fn with_certificate_files(&self) {
        for name in ["admin.crt", "admin.key"] {
            fs::copy(self.server.pki(name), self.directory.path().join(name)).unwrap();
        }
        self.succeeds("tls-server-name: localhost", "client-certificate: admin.crt, client-key: admin.key")
            .await;
    }

    async fn with_a_context_of_several_files(&self) {
        let address = self.server.address;
        let cluster = format!(
            "server: 'https://{address}', insecure-skip-tls-verify: true, tls-server-name: other.invalid"
        );
        let first = write_kubeconfig(&self.directory, &cluster, "token: s3cret");
        let missing = first.with_file_name("missing");
        let other = Directory::new();
        other.write("token", &format!("{}\n", self.token));
        let second = other.write(
            "config",
            "contexts: [{name: other, context: {cluster: a, user: b}}]\n\
             users: [{name: b, user: {tokenFile: token}}]",
        );

        let invalid = other.write("invalid", "users: 1");

        self.run(&[first, missing, second, invalid], &["--context=other"]).await.assert_success();
    }

    async fn through_a_proxy(&self) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = listener.local_addr().unwrap();
        let mut task = JoinSet::new();
        task.spawn(tunnel(listener, self.server.address));

        // Only the proxy can reach this name.
        let ca = BASE64_STANDARD.encode(self.read(self.server.pki("ca.crt")));
        let cluster = format!(
            "server: 'https://cluster.invalid', tls-server-name: localhost, proxy-url: 'http://{proxy}', \
             certificate-authority-data: {ca}"
        );
        let kubeconfig = write_kubeconfig(&self.directory, &cluster, &format!("token: {}", self.token));
        self.run(&[kubeconfig], &[]).await.assert_success();
    }

    /// The plugin first returns a credential that the server rejects.
    async fn with_a_plugin(&self, first: &str, later: &str) {
        self.directory.write("first.json", first);
        self.directory.write("later.json", later);
        let user = format!(
            "exec: {{apiVersion: client.authentication.k8s.io/v1, interactiveMode: IfAvailable, command: sh, \
             args: ['{}'], env: [{{name: DIRECTORY, value: '{}'}}], provideClusterInfo: true}}",
            self.directory.write("plugin.sh", PLUGIN).display(),
            self.directory.path().display()
        );

        self.succeeds("", &user).await;
        let info = parse(self.read("info.json").as_bytes()).unwrap();
        assert_eq!(info.text_at(&["spec", "cluster", "server"]), format!("https://{}", self.server.address));
    }

    async fn with_tokens_of_a_plugin(&self) {
        let credential = |token: &str| json!({"status": {"token": token}}).to_string();

        self.with_a_plugin(&credential("revoked"), &credential(self.token)).await;
    }

    async fn with_certificates_of_a_plugin(&self) {
        issue_clients(self.directory.path(), &[("stranger", "stranger", "system:masters")]);
        let credential = |certificate: &Path| {
            let key = self.read(certificate.with_extension("key"));
            json!({"status": {"clientCertificateData": self.read(certificate), "clientKeyData": key}})
                .to_string()
        };

        let first = credential(Path::new("stranger.crt"));
        self.with_a_plugin(&first, &credential(&self.server.pki("admin.crt"))).await;
    }

    /// Two processes share one refresh, and change nothing else in the file.
    async fn with_a_refreshed_id_token(&self) {
        let provider = WebhookServer::start_with_tls(Planned::Never, self.directory.path()).await;
        let url = format!("https://{}", provider.address());
        provider.plan(&[
            Planned::Body(200, json!({"token_endpoint": format!("{url}/token")}).to_string()),
            Planned::Body(200, json!({"id_token": self.token, "refresh_token": "*second!"}).to_string()),
        ]);

        let user = format!(
            "auth-provider: {{name: oidc, config: {{idp-issuer-url: '{url}', idp-certificate-authority: ca.crt, \
             client-id: tool, id-token: expired-token, refresh-token: first+token}}}}"
        );
        // Closes the first user, and adds a second one with the same settings.
        let file = self.kubeconfig("", &format!("{user}}}}}, {{name: twin, user: {{{user}"));
        let before = format!("# A comment.\n{}", self.read(&file));
        fs::write(&file, &before).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        let link = [file.with_file_name("link")];
        symlink(&file, &link[0]).unwrap();

        let rival = Login { directory: Directory::new(), ..*self };
        let (first, second) = tokio::join!(self.run(&link, &[]), rival.run(&link, &[]));

        assert_eq!([first.code, second.code], [Some(0); 2], "{first:#?} {second:#?}");
        assert_eq!(provider.received(), ["", "grant_type=refresh_token&refresh_token=first%2Btoken"]);
        let expected = before.replace("first+token", "\"*second!\"").replace("expired-token", self.token);
        assert_eq!(self.read(&file), expected);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o640);
        assert!(link[0].is_symlink());
    }

    async fn with_wrong_settings(&self) {
        let token = format!("token: {}", self.token);
        let plugin = "exec: {apiVersion: client.authentication.k8s.io/v1, command: sh, args: [-c, 'echo s3cret; false']";

        self.assert_failure("", "token: s3cret", "401").await;
        self.assert_failure("", &format!("{token}, as: eve"), "eve").await;
        self.assert_failure("tls-server-name: other.invalid", &token, "other.invalid").await;
        self.assert_failure("insecure-skip-tls-verify: true", &token, "can't have both").await;
        self.assert_failure("", "client-certificate: server-ca.crt", "needs client-key").await;
        self.assert_failure("", "token: *s3cret", "invalid YAML").await;
        self.assert_failure("", &format!("{plugin}, interactiveMode: Never}}"), "exit code 1").await;
        self.assert_failure("", &format!("{plugin}, interactiveMode: Always}}"), "no terminal").await;
    }
}

/// HTTP proxy that connects each client to `server`.
async fn tunnel(listener: TcpListener, server: std::net::SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(async move {
            let mut client = BufReader::new(client);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") && client.read_line(&mut head).await? > 0 {}

            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await
        });
    }
}

/// Token of a new service account that may do everything.
async fn administrators_token(server: &Server) -> String {
    const ACCOUNTS: &str = "/api/v1/namespaces/default/serviceaccounts";
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    let binding = json!({
        "metadata": {"name": "tool"},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "default", "name": "tool"}],
    });

    let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    assert_eq!(connection.post(bindings, binding.to_string()).await.status, 201);
    assert_eq!(connection.post(ACCOUNTS, r#"{"metadata":{"name":"tool"}}"#).await.status, 201);
    let response = connection.post(&format!("{ACCOUNTS}/tool/token"), "{}").await;
    let token = parse(&response.body).unwrap().text_at(&["status", "token"]).to_owned();

    // The authorizer learns of the binding a little later.
    let mut connection = server.connect(Identity::Anonymous, Protocol::H2).await;
    let bearer = format!("Bearer {token}");
    eventually!(connection.get(ACCOUNTS, &[("authorization", &bearer)]).await.status == 200).await;
    token
}

async fn log_in_in_each_way(tool: Tool) {
    let server = start_server();
    let token = administrators_token(&server).await;
    let logins: [Login<'_>; 7] =
        std::array::from_fn(|_| Login { tool, server: &server, token: &token, directory: Directory::new() });

    tokio::join!(
        logins[0].with_certificate_files(),
        logins[1].with_a_context_of_several_files(),
        logins[2].through_a_proxy(),
        logins[3].with_tokens_of_a_plugin(),
        logins[4].with_certificates_of_a_plugin(),
        logins[5].with_a_refreshed_id_token(),
        logins[6].with_wrong_settings(),
    );
}

#[tokio::test]
async fn load_reads_each_form_of_credentials() {
    log_in_in_each_way(Tool::Load).await;
}

#[tokio::test]
async fn load_accepts_unusual_settings() {
    let server = start_server();
    let token = administrators_token(&server).await;
    let login = Login { tool: Tool::Load, server: &server, token: &token, directory: Directory::new() };

    let plugin = "apiVersion: client.authentication.k8s.io/v1, command: 'false', interactiveMode: Always";
    let user = format!("token: {token}, exec: {{{plugin}}}");
    login.succeeds("", &user).await;

    let script = r#""$0" clean --server "$1" --ca-file <(cat "$2") --token-file <(echo "$3")"#;
    let mut command = Command::new("bash");
    command.args(["-c", script]).arg(pintle_load()).arg(format!("https://name:password@{}", server.address));
    command.arg(server.pki("ca.crt")).arg(&token).env("DISABLE_HTTP2", "1");
    program::run(command, "", RUN_MAX).await.assert_success();

    // This name of 127.0.0.1 is not exempt from proxies.
    let proxy = TcpSocket::new_v4().unwrap();
    proxy.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let cluster = format!(
        "server: 'https://127.1:{}', tls-server-name: localhost, insecure-skip-tls-verify: true",
        server.address.port()
    );
    let kubeconfig = write_kubeconfig(&login.directory, &cluster, &format!("token: {token}"));

    let mut command = Command::new(pintle_load());
    command.arg("clean").env("KUBECONFIG", kubeconfig);
    command.env("HTTPS_PROXY", proxy.local_addr().unwrap().to_string());
    command.env_remove("NO_PROXY").env_remove("no_proxy");
    program::run(command, "", RUN_MAX).await.assert_success();
}

#[tokio::test]
async fn verify_reads_each_form_of_credentials() {
    log_in_in_each_way(Tool::Verify).await;
}
