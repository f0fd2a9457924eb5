//! Fake kubelet with the paths, protocols and errors that API servers use. Its containers are processes of
//! this machine that run in a directory.

mod frames;
mod run;
mod serve;
mod spdy;
mod websocket;

pub(crate) use serve::{Files, Kubelet};
