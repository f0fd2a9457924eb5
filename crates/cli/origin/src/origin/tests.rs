//! Origins of real repositories, work trees and archives.

use super::*;

/// A repository with one commit, in a directory that is removed on drop.
struct Repository(PathBuf);

impl Repository {
    fn create(name: &str) -> Option<Repository> {
        if git(Path::new("."), &["--version"]).is_none() {
            pintle_skip::skip("install git");
            return None;
        }

        let top = std::env::temp_dir().join(format!("pintle-origin-{}-{name}", std::process::id()));
        fs::create_dir_all(top.join("crates/cli/origin")).unwrap();
        fs::write(top.join("crates/cli/origin/.gitattributes"), include_str!("../../.gitattributes"))
            .unwrap();
        fs::write(top.join(ARCHIVED_COMMIT), "$Format:%H %ct$\n").unwrap();
        fs::write(top.join("Cargo.toml"), "").unwrap();

        run(&top, "init");
        run(&top, "add .");
        commit(&top);
        Some(Repository(top))
    }
}

impl Drop for Repository {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).unwrap();
    }
}

fn run(top: &Path, command: &str) -> String {
    let settings = "-c user.name=test -c user.email=test@example.com -c commit.gpgSign=false";
    let words: Vec<_> = settings.split(' ').chain(command.split(' ')).collect();
    git(top, &words).expect(command)
}

fn commit(top: &Path) {
    run(top, "commit --allow-empty --no-verify --message=test");
}

fn contents(files: &[PathBuf]) -> Vec<Option<Vec<u8>>> {
    files.iter().map(|file| fs::read(file).ok()).collect()
}

#[test]
fn changed_sources_are_dirty() {
    let Some(Repository(top)) = &Repository::create("dirty") else { return };
    let origin = Origin::of(top);
    assert_eq!(origin.commit, run(top, "rev-parse HEAD"));
    assert_eq!(origin.tree_state, "clean");

    fs::write(top.join("Cargo.toml"), "changed").unwrap();
    assert_eq!(Origin::of(top).tree_state, "dirty");
}

#[test]
fn each_commit_changes_a_watched_file() {
    let Some(Repository(top)) = &Repository::create("watched") else { return };
    run(top, "worktree add linked");

    for top in [top, &top.join("linked")] {
        for preparation in ["status", "pack-refs --all", "checkout --detach"] {
            run(top, preparation);
            let watched = Origin::of(top).watched;
            let before = contents(&watched);
            // A missing file would compile the program in each build.
            assert!(before.iter().all(Option::is_some), "{watched:?}");

            commit(top);
            assert_ne!(contents(&watched), before, "after {preparation} in {top:?}");
        }
    }
}

#[test]
fn archive_has_its_commit() {
    let Some(Repository(top)) = &Repository::create("archive") else { return };
    run(top, "archive --prefix=unpacked/ --output=sources.tar HEAD");
    assert!(Command::new("tar").current_dir(top).args(["-xf", "sources.tar"]).status().unwrap().success());

    let origin = Origin::of(&top.join("unpacked"));
    assert_eq!(origin.commit, run(top, "rev-parse HEAD"));
    assert_eq!(origin.tree_state, "archive");
}

#[test]
fn copy_in_another_repository_has_no_commit() {
    let Some(Repository(top)) = &Repository::create("copy") else { return };
    run(top, "checkout-index --all --prefix=vendor/");

    assert_eq!(Origin::of(&top.join("vendor")), Origin::default());
}
