//! The Helm chart: rendered with several values, installed on a running server, and its pods run as
//! processes.

mod certificates;
mod cli;
mod cluster;
mod installation;
mod notes;
mod pods;
mod probe;
mod templates;
mod values;
