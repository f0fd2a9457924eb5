//! `pintle storage` in place of etcd: flags, environment and data.

mod compaction;
mod configuration;
mod crash_points;
mod health;
mod memory;
mod metrics;
mod migration;
mod profiles;
mod repair;
mod tls;
mod upgrade;
