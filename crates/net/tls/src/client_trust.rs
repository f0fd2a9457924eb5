//! Whom a server trusts as a client: its CA bundles without the revoked certificates. A change of a file makes new
//! bundles, so that requests verify their certificates again, and closes the connections that it has revoked.

use crate::client_verifier::{Authorities, ClientAuth};
use crate::handshake::PeerRules;
use crate::reload::Reloaded;
use crate::revocable::{Client, TrackedClient};
use crate::revoked::CrlFile;
use crate::verify::CaBundle;
use crate::{TlsError, certificate_file};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

/// CA bundles and revocation lists of a server.
#[derive(Debug)]
pub(crate) struct ClientTrust {
    clients: Option<Arc<Reloaded<CaBundle>>>,
    proxies: Option<Arc<Reloaded<CaBundle>>>,
    pub(crate) crl: Option<CrlFile>,
    pub(crate) last: Mutex<Combined>,
    /// Connections with a client certificate, if there is a revocation list. Locked before `last`.
    connections: Mutex<Vec<Weak<Client>>>,
}

/// CA bundles that know the revoked certificates.
#[derive(Debug, Default)]
pub(crate) struct Combined {
    pub(crate) authorities: Authorities,
    /// Sum of the generations of all files.
    generation: Option<u64>,
}

impl ClientTrust {
    /// Loads the files, which must be valid.
    pub(crate) fn load(
        client_ca: Option<PathBuf>,
        proxy_ca: Option<PathBuf>,
        crl: Option<PathBuf>,
        crl_copy: Option<PathBuf>,
    ) -> Result<ClientTrust, TlsError> {
        let bundles: Vec<PathBuf> = client_ca.iter().chain(&proxy_ca).cloned().collect();
        if let Some(path) = &crl
            && bundles.is_empty()
        {
            return Err(TlsError::file(
                path,
                &"a revocation list needs a CA that verifies client certificates",
            ));
        }

        let load_bundle = |path: PathBuf| {
            Reloaded::load(vec![path.clone().into()], move |pem| {
                certificate_file::client_authorities(&path, &pem[0]).map(CaBundle::new)
            })
        };
        let trust = ClientTrust {
            clients: client_ca.map(load_bundle).transpose()?,
            proxies: proxy_ca.map(load_bundle).transpose()?,
            crl: crl.map(|path| CrlFile::load(path, crl_copy, bundles)).transpose()?,
            last: Mutex::default(),
            connections: Mutex::default(),
        };
        trust.combine();
        Ok(trust)
    }

    /// The current bundles. Reloads changed files.
    pub(crate) async fn current(&self) -> Authorities {
        for bundle in self.clients.iter().chain(&self.proxies) {
            bundle.current().await;
        }
        if let Some(crl) = &self.crl {
            crl.revoked.current().await;
        }

        if self.combine() {
            self.close_revoked();
        }
        self.authorities()
    }

    /// The last bundles, without reading the files.
    pub(crate) fn authorities(&self) -> Authorities {
        self.last.lock().authorities.clone()
    }

    /// Makes new bundles if a file was reloaded. Returns whether it did.
    fn combine(&self) -> bool {
        let mut last = self.last.lock();
        let bundles = self.clients.iter().chain(&self.proxies).map(|bundle| bundle.generation());
        let generation =
            Some(bundles.chain(self.crl.iter().map(|crl| crl.revoked.generation())).sum::<u64>());
        if last.generation == generation {
            return false;
        }

        let revoked = self.crl.as_ref().map(|crl| crl.revoked.last());
        let combine = |bundle: &Arc<Reloaded<CaBundle>>| Arc::new(bundle.last().without(revoked.clone()));
        let clients = self.clients.as_ref().map(combine);
        let proxies = self.proxies.as_ref().map(combine);
        *last = Combined { authorities: Authorities { clients, proxies }, generation };
        true
    }

    /// Registers a connection after its handshake.
    pub(crate) fn track(&self, chain: &[CertificateDer<'_>], client_auth: ClientAuth) -> TrackedClient {
        if self.crl.is_none() || chain.is_empty() {
            return TrackedClient(None);
        }

        let client = Arc::new(Client::new(PeerRules::Tolerant.parse_all(chain).unwrap_or_default()));
        let mut connections = self.connections.lock();
        if connections.len() == connections.capacity() {
            connections.retain(|client| client.strong_count() > 0);
            // So that the next scan is as many connections away as this one took.
            let open = connections.len();
            connections.reserve(open);
        }
        connections.push(Arc::downgrade(&client));

        // If requests are verified, the connection stays open, so that its client learns the reason by a 401. Otherwise
        // the certificate was revoked during the handshake.
        let is_revoked = self.authorities().is_revoked(&client.chain);
        client.was_revoked.store(is_revoked, Ordering::Relaxed);
        if client.chain.is_empty() || (is_revoked && client_auth == ClientAuth::Handshake) {
            client.close();
        }
        TrackedClient(Some(client))
    }

    fn close_revoked(&self) {
        let connections = self.connections.lock();
        let authorities = self.authorities();

        for client in connections.iter().filter_map(Weak::upgrade) {
            let is_revoked = authorities.is_revoked(&client.chain);
            let was_revoked = client.was_revoked.swap(is_revoked, Ordering::Relaxed);
            if is_revoked && !was_revoked {
                let common_name = &client.chain[0].subject().common_name;
                tracing::info!(
                    ?common_name,
                    "connection closed: the certificate of the other side was revoked"
                );
                client.close();
            }
        }
    }
}
