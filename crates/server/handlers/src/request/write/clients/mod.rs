//! Internal clients: writes that the server makes itself, without HTTP. They pass the same stages as requests.

pub(crate) mod controller;
pub(crate) mod loopback;
