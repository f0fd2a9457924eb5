//! Sends requests over HTTP/1.1 as the users that the cases name, on one connection for each.

use super::{TOKEN_OF_BOB, certificate};
use crate::Fallible;
use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use pintle_tests::{Connection, Protocol, Reply, was_not_processed};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::Path;

pub(crate) struct Client<'a> {
    address: SocketAddr,
    /// Has the certificates.
    directory: &'a Path,
    /// Idle connections by user.
    connections: HashMap<String, Connection>,
}

impl Client<'_> {
    pub(super) fn new(address: SocketAddr, directory: &Path) -> Client<'_> {
        Client { address, directory, connections: HashMap::new() }
    }

    pub(crate) async fn send(&mut self, user: &str, request: Request<String>) -> Fallible<Reply> {
        let mut request = request.map(|body| Full::new(Bytes::from(body)));
        request.headers_mut().insert("host", self.address.to_string().parse()?);
        let token = if user == "bob" { Some(TOKEN_OF_BOB) } else { user.strip_prefix("token:") };
        if let Some(token) = token {
            request.headers_mut().entry("authorization").or_insert(format!("Bearer {token}").parse()?);
        }

        // The server may have closed an idle connection. Then the request is sent again on a new one.
        if let Some(mut idle) = self.connections.remove(user) {
            match idle.send(request.clone()).await {
                Err(error) if was_not_processed(&error) => {}
                result => return Ok(self.keep(user, idle, result?)),
            }
        }

        let ca = self.directory.join("ca.crt");
        let mut connection = match certificate(self.directory, user) {
            Some(certificate) => {
                Connection::with_certificate(self.address, &ca, &certificate, Protocol::H1).await?
            }
            None if token.is_some() || user == "anonymous" => {
                Connection::to(self.address, &ca, Protocol::H1).await?
            }
            None => {
                let message = format!("unknown user {user}; tests/conformance/README.md lists the users");
                return Err(message.into());
            }
        };
        let reply = connection.send(request).await?;
        Ok(self.keep(user, connection, reply))
    }

    fn keep(&mut self, user: &str, connection: Connection, reply: Reply) -> Reply {
        if reply.header("connection") != "close" {
            self.connections.insert(user.to_owned(), connection);
        }
        reply
    }
}
