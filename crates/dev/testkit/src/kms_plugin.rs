//! Stand-in for a KMS v2 plugin. It "encrypts" by inverting all bits.

use crate::grpc::{self, Call, Fields, Message};
use parking_lot::{Mutex, MutexGuard};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::task::JoinSet;

/// gRPC code of an error without another code.
pub const UNKNOWN: u16 = 2;
/// gRPC code of a malformed request.
pub const INVALID_ARGUMENT: u16 = 3;
/// gRPC code of a call that is not allowed.
pub const PERMISSION_DENIED: u16 = 7;
/// gRPC code of a temporary failure.
pub const UNAVAILABLE: u16 = 14;

/// Running plugin; stopped on drop.
pub struct KmsPlugin {
    state: Arc<Mutex<State>>,
    socket: PathBuf,
    _server: JoinSet<()>,
}

/// Behavior of a plugin, which a test may change at any time.
pub struct State {
    /// ID of the key that encrypts.
    pub key_id: String,
    /// Health that Status reports; `ok` at first.
    pub healthz: &'static str,
    /// Whether all calls fail.
    pub is_denied: bool,
    /// Whether Encrypt fails.
    pub denies_encrypt: bool,
    /// Decrypt fails for this key ID, with this code.
    pub decrypt_failure: Option<(&'static str, u16)>,
    /// Number of Decrypt calls.
    pub decrypts: usize,
}

impl KmsPlugin {
    /// Serves a healthy plugin on this Unix socket.
    pub fn start(socket: &Path) -> KmsPlugin {
        let state = State {
            key_id: "1".to_owned(),
            healthz: "ok",
            is_denied: false,
            denies_encrypt: false,
            decrypt_failure: None,
            decrypts: 0,
        };
        let state = Arc::new(Mutex::new(state));

        let shared = Arc::clone(&state);
        let server = grpc::serve(socket, move |call| handle(Arc::clone(&shared), call));
        KmsPlugin { state, socket: socket.to_owned(), _server: server }
    }

    /// Locks the state; calls wait until the guard is dropped.
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for KmsPlugin {
    fn drop(&mut self) {
        // An abstract socket has no file.
        let _ = std::fs::remove_file(&self.socket);
    }
}

async fn handle(state: Arc<Mutex<State>>, mut call: Call) {
    let Some(request) = call.receive().await else { return };
    let response = respond(&mut state.lock(), &call.method, &request);
    match response {
        Ok(message) => {
            call.send(message);
            call.finish(0, "");
        }
        Err(code) => call.finish(code, "rejected"),
    }
}

fn respond(state: &mut State, method: &str, request: &Fields) -> Result<Message, u16> {
    if state.is_denied {
        return Err(PERMISSION_DENIED);
    }

    let inverted: Vec<u8> = request.bytes(1).iter().map(|byte| !byte).collect();
    match method {
        "/v2.KeyManagementService/Status" => {
            Ok(Message::default().bytes(1, "v2").bytes(2, state.healthz).bytes(3, &state.key_id))
        }
        "/v2.KeyManagementService/Encrypt" if state.denies_encrypt => Err(PERMISSION_DENIED),
        "/v2.KeyManagementService/Encrypt" => {
            let annotation = Message::default().bytes(1, "version.example.com").bytes(2, "1");
            Ok(Message::default().bytes(1, inverted).bytes(2, &state.key_id).message(3, annotation))
        }
        "/v2.KeyManagementService/Decrypt" => {
            state.decrypts += 1;
            if let Some((key_id, code)) = state.decrypt_failure
                && request.text(3) == key_id
            {
                return Err(code);
            }

            let has_uid_and_key_id = !request.text(2).is_empty() && !request.text(3).is_empty();
            if !has_uid_and_key_id || request.message(4).text(1) != "version.example.com" {
                return Err(INVALID_ARGUMENT);
            }
            Ok(Message::default().bytes(1, inverted))
        }
        _ => Err(INVALID_ARGUMENT),
    }
}
