//! URLs and responses of webhooks that kube-apiserver can use. If one counts as a failure, the failure policy
//! Ignore admits what the webhook denies.

use super::{configure, patch, respond, start, webhook_at};
use crate::fixtures::{CONFIG_MAPS, ca_bundle, named, with};
use pintle_tests::{Directory, acceptor, issue};
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Server of a webhook whose responses are raw bytes. Until it serves, TLS handshakes hang.
pub(crate) struct RawBackend {
    listener: Arc<TcpListener>,
    directory: Directory,
    work: JoinSet<()>,
}

impl RawBackend {
    pub(crate) async fn bind() -> RawBackend {
        let directory = Directory::new();
        issue(directory.path(), &["webhook"]);
        let listener = Arc::new(TcpListener::bind("127.0.0.1:0").await.unwrap());
        RawBackend { listener, directory, work: JoinSet::new() }
    }

    /// Responds with the bytes that `respond` returns for a path and a review. Connections end without close_notify.
    pub(crate) fn serve(&mut self, respond: impl Fn(&str, &str) -> Vec<u8> + Send + Sync + 'static) {
        let listener = Arc::clone(&self.listener);
        let tls = acceptor(self.directory.path(), "webhook");
        self.work.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Probes and abandoned calls end early.
                _ = exchange(&tls, stream, &respond).await;
            }
        });
    }

    /// Entry of a webhook configuration with the failure policy Ignore that calls `path` for ConfigMaps.
    pub(crate) fn webhook(&self, path: &str, more: &Json) -> Json {
        let address = self.listener.local_addr().unwrap();
        let client =
            json!({"url": format!("https://{address}{path}"), "caBundle": ca_bundle(&self.directory)});
        let settings = json!({"clientConfig": client, "failurePolicy": "Ignore", "timeoutSeconds": 30});
        with(with(webhook_at(address, "configmaps"), &settings), more)
    }
}

async fn exchange(
    tls: &TlsAcceptor,
    stream: TcpStream,
    respond: &impl Fn(&str, &str) -> Vec<u8>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(tls.accept(stream).await?);
    let mut head = String::new();
    while stream.read_line(&mut head).await? > "\r\n".len() {}
    let Some(path) = head.split([' ', '?']).nth(1) else { return Ok(()) };

    let headers = head.to_ascii_lowercase();
    let length = headers.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body).await?;

    stream.write_all(&respond(path, &String::from_utf8_lossy(&body))).await?;
    stream.flush().await
}

/// Response whose body ends with the connection.
pub(crate) fn response(status: &str, headers: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    [format!("HTTP/1.0 {status}\r\n{headers}\r\n").as_bytes(), body.as_ref()].concat()
}

pub(crate) fn deny(review: &str) -> String {
    respond(review, |_| json!({"allowed": false, "status": {"code": 403}}))
}

/// A gzip file with one block that is not compressed. RFC 1952
fn gzip(text: &str) -> Vec<u8> {
    let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
    let crc = !text.bytes().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(byte), shift));
    let length = u16::try_from(text.len()).unwrap();

    let mut file = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff, 1];
    file.extend(length.to_le_bytes());
    file.extend((!length).to_le_bytes());
    file.extend(text.bytes());
    file.extend(crc.to_le_bytes());
    file.extend(u32::from(length).to_le_bytes());
    file
}

#[tokio::test]
async fn denial_is_obeyed_in_every_form() {
    let mut cluster = start(&[]).await;
    let mut backend = RawBackend::bind().await;
    let is_busy = AtomicBool::new(true);
    backend.serve(move |path, review| {
        let request: Json = serde_json::from_str(review).unwrap();
        let denial = deny(review);
        match (path, request["request"]["name"].as_str().unwrap()) {
            ("/a%20b/check", "redirect") => response("307 Moved", "Location: check/\r\n", ""),
            ("/a%20b/check/", "redirect") => response("200 OK", "", denial),
            (other, _) if other != "/a%20b/check" => response("404 Not Found", "", ""),
            (_, "busy") if is_busy.swap(false, Ordering::Relaxed) => {
                response("429 Busy", "Retry-After: 0\r\n", "")
            }
            (_, "gzip") => response("200 OK", "Content-Encoding: gzip\r\n", gzip(&denial)),
            (_, "number") => response("200 OK", "", denial.replacen('{', r#"{"other":1e999,"#, 1)),
            (_, "echo") => {
                response("200 OK", "", format!("{},{}", &review[..review.len() - 1], &denial[1..]))
            }
            (_, "huge") => response("200 OK", "", denial + &" ".repeat(4 << 20)),
            _ => response("200 OK", "", denial),
        }
    });
    configure(&mut cluster, "validating", "a", backend.webhook("//a b/x/../check/", &json!({}))).await;

    for name in ["plain", "redirect", "busy", "gzip", "number"] {
        assert_eq!(cluster.status("POST", CONFIG_MAPS, &named(name)).await, 403, "{name}");
    }
    // The request has less than 3 MiB, the review more: `<` is escaped with six bytes.
    let large = json!({"metadata": {"name": "echo"}, "data": {"a": "<".repeat(600_000)}});
    assert_eq!(cluster.status("POST", CONFIG_MAPS, &large).await, 403);

    let message = cluster.error(500, "POST", CONFIG_MAPS, &named("huge")).await;
    assert!(message.contains("the response has more than"), "{message}");
}

#[tokio::test]
async fn patch_that_decodes_is_applied_or_fails_the_request() {
    let mut cluster = start(&[]).await;
    let mut backend = RawBackend::bind().await;
    backend.serve(|_, review| {
        let decide = |object: &Json| {
            let add = json!({"op": "add", "path": "/data", "value": {"a": "b"}});
            let test = json!({"op": "test", "path": "/kind", "value": "ConfigMap"});
            patch(&match object["metadata"]["name"].as_str().unwrap() {
                "long" => std::iter::repeat_n(test, 10_000).chain([add]).collect(),
                "no-kind" => {
                    json!([{"op": "remove", "path": "/kind"}, {"op": "remove", "path": "/apiVersion"}, add])
                }
                _ => json!([{"op": 1}]),
            })
        };
        response("200 OK", "", respond(review, decide))
    });
    configure(&mut cluster, "mutating", "a", backend.webhook("", &json!({}))).await;

    for name in ["long", "no-kind"] {
        let created = cluster.ok("POST", CONFIG_MAPS, &named(name)).await;
        assert_eq!(created.text_at(&["kind"]), "ConfigMap", "{name}");
        assert_eq!(created.text_at(&["data", "a"]), "b", "{name}");
    }
    cluster.error(500, "POST", CONFIG_MAPS, &named("invalid")).await;
}
