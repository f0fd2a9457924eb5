//! Shared libraries in which the CPU sampler must not take a sample.
//!
//! Its signal handler asks libgcc for the function of each address. Before GCC 12 and glibc 2.35, that takes a lock of
//! the dynamic loader. Heap samples and panics take the same lock, so a handler that interrupts them can wait for its
//! own thread forever.

/// Parts of the file names of the libraries that hold or take the lock.
const LOCKING: &[&str] = &["/libgcc_s", "/libc.so", "/libc-", "/libpthread", "/ld-"];
/// Function of glibc that finds a library without the lock.
const LOCK_FREE_LOOKUP: &[u8] = b"_dl_find_object";

/// Parts of the file names of those libraries; none if the libgcc of this process takes no lock.
pub(crate) fn libraries() -> &'static [&'static str] {
    // Without this file, nothing shows that samples are safe.
    let mappings = std::fs::read_to_string("/proc/self/maps").unwrap_or_default();
    if has_lock_free_libgcc(&mappings) { &[] } else { LOCKING }
}

fn has_lock_free_libgcc(mappings: &str) -> bool {
    let mut paths = mappings.lines().filter_map(|line| line.find('/').map(|start| &line[start..]));
    let Some(path) = paths.find(|path| path.contains("/libgcc_s")) else { return false };
    let Ok(library) = std::fs::read(path) else { return false };

    library.windows(LOCK_FREE_LOOKUP.len()).any(|bytes| bytes == LOCK_FREE_LOOKUP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libgcc_is_lock_free_only_if_it_imports_the_lookup() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("libgcc_s.so.1");
        let mappings = format!("1-2 rw-p 0 00:00 0 [heap]\n3-4 r--p 0 fe:00 7    {}\n", path.display());
        assert!(!has_lock_free_libgcc(""));
        assert!(!has_lock_free_libgcc(&mappings));

        std::fs::write(&path, "\0dl_iterate_phdr\0").unwrap();
        assert!(!has_lock_free_libgcc(&mappings));

        std::fs::write(&path, "\0_dl_find_object\0").unwrap();
        assert!(has_lock_free_libgcc(&mappings));
    }
}
