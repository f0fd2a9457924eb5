//! `storage-bench`, which shares the package of `pintle-load`.

use super::RUN_MAX;
use pintle_tests::program;
use std::fs;
use tokio::process::Command;

#[tokio::test]
async fn the_benchmark_removes_only_its_own_files_from_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    // The benchmark gives this name to the data directory of its members, too.
    let existing = folder.path().join("pintle");
    fs::create_dir(&existing).unwrap();
    fs::write(existing.join("notes.txt"), "of the user").unwrap();

    let mut bench = Command::new(env!("CARGO_BIN_EXE_storage-bench"));
    bench.args(["--only", "pintle", "--rows", "get-1", "--seconds", "0.1", "--repeats", "1"]);
    bench.arg("--pintle").arg(pintle_tests::pintle()).arg("--folder").arg(folder.path());
    program::run(bench, "", RUN_MAX).await.assert_success();

    let left = Vec::from_iter(fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path()));
    assert_eq!(left, std::slice::from_ref(&existing));
    assert_eq!(fs::read_to_string(existing.join("notes.txt")).unwrap(), "of the user");
}
