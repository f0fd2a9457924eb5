//! Response body of a watch. One change wakes thousands of watches, and most of them find its event encoded.
//! They send it without reading a clock, and need a CPU turn only when they are behind. All other work is
//! scheduled and measured.

use super::watch_source::WatchSource;
use bytes::Bytes;
use http_body::{Body, Frame};
use pintle_flowcontrol::cpu::BodyCpu;
use pintle_transport::BodyError;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Response body with one frame for each event.
pub(super) struct WatchBody {
    pub(super) events: WatchSource,
    pub(super) cpu: BodyCpu,
}

impl WatchBody {
    /// Polls for the next event; `None` at the end.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let WatchBody { events, cpu } = self;
        if cpu.may_send_shared() {
            match events.poll_shared(cx) {
                Poll::Ready(Some(event)) => {
                    cpu.sent_shared(event.len());
                    return Poll::Ready(Some(event));
                }
                Poll::Ready(None) => {}
                Poll::Pending => {
                    cpu.set_idle();
                    return Poll::Pending;
                }
            }
        }

        cpu.poll_frame(cx, |cx| events.poll_next(cx), |event| event.as_ref().map_or(0, Bytes::len))
    }
}

impl Body for WatchBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Some(event) = ready!(self.poll_next(cx)) else { return Poll::Ready(None) };
        let event = self.events.reserved_for_websocket(event);
        Poll::Ready(Some(Ok(Frame::data(event))))
    }
}
