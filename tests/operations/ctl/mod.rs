//! `pintle ctl` with `pintle storage`: members, keys, backups during writes, restores and checks; and the
//! real etcdctl with the same server.

mod backups;
mod certs;
mod checks;
mod incomplete;
mod keys;
mod members;
mod purge;
mod restores;
mod tenants;
