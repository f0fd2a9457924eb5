//! Work that must not wait for the main thread.

use crate::failure::Failure;
use std::io;
use tokio::sync::oneshot;

/// Thread with its own runtime. Its connections are closed when its work ends.
pub(crate) struct Thread(oneshot::Receiver<Result<(), Failure>>);

impl Thread {
    pub(crate) fn spawn(
        name: &str,
        work: impl AsyncFnOnce() -> Result<(), Failure> + Send + 'static,
    ) -> io::Result<Thread> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (sender, receiver) = oneshot::channel();

        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let result = runtime.block_on(work());
            drop(runtime);

            // Nobody waits for the result after another error.
            let _ = sender.send(result);
        })?;
        Ok(Thread(receiver))
    }

    pub(crate) async fn join(self) -> Result<(), Failure> {
        self.0.await.expect("the thread doesn't panic")
    }
}
