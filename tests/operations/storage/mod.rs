//! `pintle storage` in place of etcd: flags, environment and data.

mod configuration;
mod crash_points;
mod deleted_files;
mod ext4;
mod health;
mod memory;
mod metrics;
mod migration;
mod network;
mod open_urls;
mod repair;
mod tls;
mod upgrade;
