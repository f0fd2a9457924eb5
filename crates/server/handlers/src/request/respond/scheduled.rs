//! Response bodies that are produced in the CPU turns of their flow.

use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use pintle_flowcontrol::RequestUsage;
use pintle_flowcontrol::cpu::{BodyCpu, CpuScheduler};
use pintle_transport::{Body, BodyError, Response};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

type NextFrame = Option<Result<Frame<Bytes>, BodyError>>;

/// Extension that marks a long-running response whose body has a [`BodyCpu`] of its own.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SchedulesItself;

/// Makes the flow of the request pay for the body of `response`. A streamed one also waits for turns.
pub(crate) fn scheduled(
    cpu: &CpuScheduler,
    usage: &Arc<RequestUsage>,
    is_long_running: bool,
    response: Response,
) -> Response {
    // A request that ends before it has a flow gets only a Status.
    let Some(flow) = usage.flow.get() else { return response };
    if let Some(length) = response.body().size_hint().exact() {
        cpu.charge_whole_body(flow, usage, length);
        return response;
    }
    if response.extensions().get::<SchedulesItself>().is_some() {
        return response;
    }

    response.map(|body| Body::streamed(ScheduledBody { body, cpu: cpu.body(flow, usage, is_long_running) }))
}

struct ScheduledBody {
    body: Body,
    cpu: BodyCpu,
}

impl http_body::Body for ScheduledBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<NextFrame> {
        let ScheduledBody { body, cpu } = self.get_mut();
        cpu.poll_frame(cx, |cx| Pin::new(body).poll_frame(cx), data_length)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn data_length(frame: &NextFrame) -> usize {
    match frame {
        Some(Ok(frame)) => frame.data_ref().map_or(0, Bytes::len),
        _ => 0,
    }
}
