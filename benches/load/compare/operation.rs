//! The request that the clients of a row repeat.

use super::rows::SECONDS;
use super::worker::Worker;
use crate::failure::Failure;
use http::StatusCode;
use pintle_soak::Call;

/// Makes the next request of a client.
pub(super) type NextCall = fn(&Worker) -> Result<Call, Failure>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Operation {
    pub(super) access: Access,
    pub(super) size: Size,
    /// kube-apiserver serves lists from its watch cache only with a recent etcd.
    pub(super) is_list: bool,
    /// Creates the object of a client, before the measurement.
    pub(super) prepare: Option<NextCall>,
    pub(super) call: NextCall,
    pub(super) exchange: Exchange,
}

/// What a batch does to the server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Access {
    Read,
    Write,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Size {
    /// All clients send thousands of requests.
    Small,
    /// One client sends a few requests.
    Large,
}

/// How a client sends a request, and what it does with the response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Exchange {
    Discard,
    /// The response is the object of the client's next request.
    Keep,
    /// The request is a list, which the client reads as a streaming list.
    Stream,
    /// The request must fail with this status.
    Rejected(StatusCode),
    /// The client impersonates a user without permissions, and the request must fail.
    Denied,
    /// The client opens a new connection, on which it sends the request.
    Connect,
    /// The request creates an object, which the client then deletes.
    CreateAndDelete,
}

impl Operation {
    pub(super) const fn read(call: NextCall) -> Operation {
        Operation {
            access: Access::Read,
            size: Size::Small,
            is_list: false,
            prepare: None,
            call,
            exchange: Exchange::Discard,
        }
    }

    pub(super) const fn list(call: NextCall) -> Operation {
        Operation { is_list: true, ..Operation::read(call) }
    }

    pub(super) const fn write(call: NextCall) -> Operation {
        Operation { access: Access::Write, ..Operation::read(call) }
    }

    pub(super) const fn large(self) -> Operation {
        Operation { size: Size::Large, ..self }
    }

    pub(super) const fn after(self, prepare: NextCall) -> Operation {
        Operation { prepare: Some(prepare), ..self }
    }

    pub(super) const fn with(self, exchange: Exchange) -> Operation {
        Operation { exchange, ..self }
    }

    /// Whether it is a request for one small object, which can also be sent at a fixed rate.
    pub(super) fn is_small(self) -> bool {
        self.size == Size::Small && !self.is_list
    }

    /// Number of requests of all clients, at least one.
    pub(super) fn requests(self, rate: Option<u32>, scale: f64) -> usize {
        let unscaled = match (rate, self.size, self.access) {
            (Some(rate), ..) => f64::from(rate) * SECONDS,
            (None, Size::Large, Access::Read) => 10.0,
            (None, Size::Large, Access::Write) => 200.0,
            (None, Size::Small, Access::Read) if !self.is_list && self.exchange != Exchange::Connect => {
                20_000.0
            }
            (None, Size::Small, _) => 5000.0,
        };
        ((unscaled * scale) as usize).max(1)
    }
}
