//! The data directory: its layout, its lock, and the files that say whose it is. What to do about a directory that is not
//! whole is decided in `recovery`.

pub(super) mod data_dir;
pub(crate) mod etcd_guard;
pub(super) mod gate;
pub(super) mod gated_data_dir;
pub(super) mod identity;
pub(crate) mod local_data_dir;
pub(crate) mod member_file;
pub(crate) mod restore_guard;
