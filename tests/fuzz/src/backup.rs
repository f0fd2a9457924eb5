//! The property of every backup file, in Pintle's format or in etcd's.

use pintle_raftstore::backup::{export, status};
use std::fs::{self, File};

/// The file is rejected, or it is exported with all its keys and leases.
pub fn check(content: &[u8]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let backup = directory.path().join("backup");
    let exported = directory.path().join("exported");
    fs::write(&backup, content).expect("a temporary file");
    let Ok(before) = status(&backup, &mut |_, _, _| ()) else { return };

    let file = File::options().read(true).write(true).create_new(true).open(&exported);
    if export(&backup, &exported, file.expect("a temporary file"), &mut |_, _, _| ()).is_err() {
        return;
    }

    let after = status(&exported, &mut |_, _, _| ()).expect("an exported snapshot is valid");
    assert_eq!(after.keys, before.keys);
    assert_eq!(after.leases, before.leases);
}
