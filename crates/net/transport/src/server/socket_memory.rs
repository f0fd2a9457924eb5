//! Memory of a connection: during its TLS handshake, for its buffers, and for unsent data in the kernel.

use pintle_flowcontrol::memory::{Buffers, ConnectionMemory, MemoryBudget, NoMemory};
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;

/// Maximum unsent data in the kernel, in bytes. Otherwise it takes up to 4 MiB for a client that does not read,
/// which cgroup v2 counts against the limit. Data that is sent and not acknowledged is not limited.
#[cfg(target_os = "linux")]
const UNSENT_MAX: u32 = 256 * 1024;

/// Incomplete frames and headers are charged in steps of this many bytes.
const CHARGE_STEP: usize = 16 * 1024;

/// Charge for the buffers of a connection.
#[derive(Debug)]
pub(super) struct BufferCharge {
    memory: Arc<ConnectionMemory>,
    charged: Buffers,
}

impl BufferCharge {
    pub(super) fn new(memory: Arc<ConnectionMemory>) -> BufferCharge {
        BufferCharge { memory, charged: Buffers::ESTIMATED }
    }

    /// Records the sizes of the buffers.
    ///
    /// # Errors
    /// If incomplete headers have grown, and there is no room. The connection has to be closed.
    pub(super) fn set(&mut self, mut buffers: Buffers) -> Result<(), NoMemory> {
        buffers.incomplete -= buffers.incomplete % CHARGE_STEP;
        if buffers != self.charged {
            self.memory.set_buffers(buffers)?;
            self.charged = buffers;
        }
        Ok(())
    }
}

/// Runs `handshake` while the connection counts against `budget`.
///
/// # Errors
/// Those of the handshake; `OutOfMemory` if the budget has no room for the connection, or closes it.
pub(super) async fn charged<T>(
    budget: &Arc<MemoryBudget>,
    handshake: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let connection = budget.connect().map_err(out_of_memory)?;
    tokio::select! {
        biased;
        outcome = handshake => outcome,
        () = connection.memory().closing() => Err(out_of_memory(NoMemory)),
    }
}

pub(super) fn out_of_memory(error: NoMemory) -> io::Error {
    io::Error::new(io::ErrorKind::OutOfMemory, error)
}

/// Limits the data that waits in the kernel for this client.
#[cfg(target_os = "linux")]
pub(super) fn limit_unsent(stream: &TcpStream) {
    if let Err(error) = socket2::SockRef::from(stream).set_tcp_notsent_lowat(UNSENT_MAX) {
        tracing::debug!(%error, "setting TCP_NOTSENT_LOWAT failed; a slow client takes more memory");
    }
}

/// Only Linux has the option.
#[cfg(not(target_os = "linux"))]
pub(super) fn limit_unsent(_stream: &TcpStream) {}
