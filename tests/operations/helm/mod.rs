//! The Helm chart: rendered with several values, installed on a running server, and its pods run as
//! processes.

#[cfg(target_os = "linux")]
mod archive;
mod backups;
mod cli;
mod cluster;
mod compatibility;
mod controllers;
mod events;
mod installation;
mod options;
mod pods;
mod release;
mod templates;
mod values;
