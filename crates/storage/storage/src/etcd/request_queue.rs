//! Request side of a gRPC stream: messages wait here until they are sent. The queue has no limit, so each user must
//! limit its own messages.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use futures_util::Stream;
use parking_lot::Mutex;

/// Messages to send, in order.
#[derive(Debug)]
pub(super) struct RequestQueue<T>(Mutex<State<T>>);

#[derive(Debug)]
struct State<T> {
    messages: VecDeque<T>,
    closed: bool,
    sender: Option<Waker>,
}

impl<T> RequestQueue<T> {
    pub(super) fn new() -> Arc<RequestQueue<T>> {
        Arc::new(RequestQueue(Mutex::new(State { messages: VecDeque::new(), closed: false, sender: None })))
    }

    pub(super) fn push(&self, message: T) {
        self.change(|state| state.messages.push_back(message));
    }

    /// Closes the request stream. Without that, the call continues even if its responses are no longer read.
    pub(super) fn close(&self) {
        self.change(|state| {
            state.messages.clear();
            state.closed = true;
        });
    }

    /// Accesses the messages that have not been sent.
    pub(super) fn unsent<A>(&self, access: impl FnOnce(&mut VecDeque<T>) -> A) -> A {
        access(&mut self.0.lock().messages)
    }

    fn change(&self, change: impl FnOnce(&mut State<T>)) {
        let sender = {
            let mut state = self.0.lock();
            change(&mut state);
            state.sender.take()
        };
        // Woken after the lock is released, because the sender takes it next.
        if let Some(sender) = sender {
            sender.wake();
        }
    }
}

/// Request stream of a call. It ends when the queue is closed.
pub(super) struct RequestStream<T>(pub(super) Arc<RequestQueue<T>>);

impl<T> Stream for RequestStream<T> {
    type Item = T;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<T>> {
        let mut state = self.0.0.lock();
        match state.messages.pop_front() {
            Some(message) => Poll::Ready(Some(message)),
            None if state.closed => Poll::Ready(None),
            None => {
                state.sender = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
