//! Runs the writer: on a thread or, in a simulation, in a task and in callers that would wait for the thread.

use super::queue::Queue;
use super::writer::Writer;
use crate::executor::{self, Device};
use parking_lot::Mutex;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::task::JoinSet;

#[derive(Debug)]
pub(super) enum Driver {
    Thread(Option<JoinHandle<()>>),
    /// Simulated.
    Task {
        writer: Arc<Mutex<Writer>>,
        _task: JoinSet<()>,
    },
}

impl Driver {
    /// Starts the writer; in a simulation it writes at least every `write_after`.
    pub(super) fn start(writer: Writer, write_after: Duration) -> Driver {
        if !executor::is_simulated() {
            return Driver::Thread(Some(writer.start()));
        }

        let writer = Arc::new(Mutex::new(writer));
        let task_writer = Arc::clone(&writer);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                tokio::time::sleep(write_after + executor::latency()).await;
                executor::wait_for(Device::State).await;
                task_writer.lock().write_all();
            }
        });
        Driver::Task { writer, _task: task }
    }

    /// In a simulation, writes everything that is queued; a thread does so by itself.
    pub(super) fn write_all(&self) {
        if let Driver::Task { writer, .. } = self {
            writer.lock().write_all();
        }
    }

    /// In a simulation, writes everything when the queue is full.
    pub(super) fn write_if_full(&self, queue: &Queue) {
        if matches!(self, Driver::Task { .. }) && queue.is_long() {
            self.write_all();
        }
    }

    /// Writes what is queued and stops. The queue must be closed.
    pub(super) fn end(&mut self) {
        match self {
            Driver::Thread(thread) => {
                if thread.take().is_some_and(|thread| thread.join().is_err()) {
                    tracing::error!("state database writer panicked");
                }
            }
            Driver::Task { writer, .. } => writer.lock().write_all(),
        }
    }
}
