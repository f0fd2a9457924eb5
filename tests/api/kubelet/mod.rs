//! Logs, exec, attach, cp, port-forward and proxy through a real API server to a fake kubelet, which supports
//! SPDY and WebSockets and runs the requested commands.
//!
//! ```text
//! kubectl, old and new; a WebSocket client  -->  pintle apiserver  -->  fake_kubelet (TLS with a client certificate)
//! ```

mod cluster;
mod fake_kubelet;
mod logs;
mod ports;
mod service_proxy;
mod streams;
