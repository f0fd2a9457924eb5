//! Integration tests of the storage in memory and of the etcd client.

mod etcd;
mod etcd_scripted;
mod memory;
mod memory_bounds;
mod memory_model;
mod pages;

use pintle_storage::etcd::{Etcd, Options};

fn new_client(options: Options) -> Etcd {
    Etcd::new(options).expect("the options are valid")
}
