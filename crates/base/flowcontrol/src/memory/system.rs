//! The memory limit and the memory in use, from Linux' `/proc` and cgroups (v1 and v2).
//!
//! A file that is missing or unreadable says nothing: which ones exist depends on the kernel and the container.

use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};

/// Files of a cgroup with a limit: the two of v2, and that of v1. Above `memory.high`, the kernel stalls the
/// process.
const LIMIT_FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];

/// Bytes that suffice for each file that is read often.
const USUAL_FILE_SIZE: usize = 4096;

/// What the system says about the memory of this process.
#[derive(Debug)]
pub(super) struct System {
    root: PathBuf,
    /// Directories of the cgroup of this process and of its visible ancestors, its own first.
    cgroups: Vec<PathBuf>,
    /// Lowest limit of the cgroups and the machine, in bytes.
    pub(super) limit: Option<usize>,
    /// Bytes in the buffers of all sockets of the cgroup. Only cgroup v2 counts them against the limit.
    pub(super) sockets: usize,
    /// Bytes of the process when they could last be read.
    resident: usize,
}

impl System {
    /// Finds the cgroups in the file system at `root`, and reads the limit.
    pub(super) fn find(root: &Path) -> System {
        let cgroups = cgroups(root).unwrap_or_default();
        let mut system = System { root: root.to_owned(), cgroups, limit: None, sockets: 0, resident: 0 };
        system.refresh();
        system
    }

    /// Reads the limit again: that of a running container can be changed.
    pub(super) fn refresh(&mut self) {
        let mut limits = Vec::new();
        limits.extend(kibibytes(&read(&self.root.join("proc/meminfo")), "MemTotal:"));
        for cgroup in &self.cgroups {
            limits.extend(LIMIT_FILES.iter().filter_map(|file| number(&read(&cgroup.join(file)))));
        }

        if let Some(own) = self.cgroups.first() {
            let statistics = read(&own.join("memory.stat"));
            // In v1, this includes ancestors that a container does not see.
            limits.extend(field(&statistics, "hierarchical_memory_limit"));
            self.sockets = field(&statistics, "sock").unwrap_or(0);
        }

        // Without free file descriptors, nothing can be read: the limit is still the last one.
        if let Some(lowest) = limits.into_iter().min() {
            self.limit = Some(lowest);
        }
    }

    /// Bytes of the process that the kernel can't reclaim. Pages of files are left out.
    pub(super) fn resident(&mut self) -> usize {
        let status = read(&self.root.join("proc/self/status"));
        if !status.is_empty() {
            let sizes =
                ["RssAnon:", "RssShmem:", "VmSwap:"].iter().filter_map(|name| kibibytes(&status, name));
            self.resident = sizes.sum();
        }
        self.resident
    }
}

/// Directories of the memory cgroup of this process and its ancestors; see cgroups(7) and proc_pid_mountinfo(5).
fn cgroups(root: &Path) -> Option<Vec<PathBuf>> {
    let memberships = read(&root.join("proc/self/cgroup"));
    let v1 = memberships.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        if has_memory(controllers) { Some(path) } else { None }
    });
    let path = v1.or_else(|| memberships.lines().find_map(|line| line.strip_prefix("0::")))?;

    let mounts = read(&root.join("proc/self/mountinfo"));
    let (mounted_cgroup, mount_point) = mounts.lines().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let is_wanted = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup", _, options] => v1.is_some() && has_memory(options),
            ["cgroup2", ..] => v1.is_none(),
            _ => false,
        };

        let mut fields = mount.split(' ').skip(3);
        if is_wanted { fields.next().zip(fields.next()) } else { None }
    })?;

    // A container may have its own cgroup mounted, under a name that is not the one in `path`.
    let mut below = Path::new(path).strip_prefix(mounted_cgroup).unwrap_or(Path::new(""));
    if below.components().any(|part| part == Component::ParentDir) {
        below = Path::new("");
    }

    let top = root.join(mount_point.trim_start_matches('/'));
    Some(below.ancestors().map(|cgroup| top.join(cgroup)).collect())
}

fn has_memory(names: &str) -> bool {
    names.split(',').any(|name| name == "memory")
}

fn read(file: &Path) -> String {
    // These files report no size, so a buffer that begins empty would be filled in many small reads.
    let mut text = String::with_capacity(USUAL_FILE_SIZE);
    match File::open(file).and_then(|mut file| file.read_to_string(&mut text)) {
        Ok(_) => text,
        Err(_) => String::new(),
    }
}

/// `None` for `max`.
fn number(text: &str) -> Option<usize> {
    text.trim().parse().ok()
}

/// The number in the line that starts with the word `name`.
fn field(text: &str, name: &str) -> Option<usize> {
    text.lines().find_map(|line| {
        let rest = line.strip_prefix(name)?.strip_prefix([' ', '\t'])?;
        number(rest.split_whitespace().next()?)
    })
}

/// A field in KiB, as bytes.
fn kibibytes(text: &str, name: &str) -> Option<usize> {
    field(text, name)?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use tempfile::TempDir;

    const V1: &str = "31 25 0:27 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n\
                      32 25 0:28 ROOT /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory\n\
                      33 25 0:29 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";
    const V2: &str = "33 25 0:29 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n";

    /// Directory with the files of a system that has 8,192,000 bytes.
    struct Root(TempDir);

    impl Root {
        fn new(cgroup: &str, mounts: &str) -> Root {
            let root = Root(TempDir::new().unwrap());
            root.write("proc/meminfo", "MemTotal:    8000 kB\nMemFree: 1 kB\n");
            root.write("proc/self/cgroup", cgroup);
            root.write("proc/self/mountinfo", mounts);
            root
        }

        fn write(&self, file: &str, text: &str) {
            let file = self.0.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }

        fn limit(&self) -> Option<usize> {
            System::find(self.0.path()).limit
        }
    }

    #[test]
    fn v2_limit_is_the_lowest_of_nested_groups_and_the_machine() {
        let root = Root::new("0::/pods/a\n", V2);
        root.write("sys/fs/cgroup/pods/a/memory.max", "max\n");
        assert_eq!(root.limit(), Some(8_192_000));

        root.write("sys/fs/cgroup/pods/memory.max", "5000\n");
        root.write("sys/fs/cgroup/pods/b/memory.max", "1\n");
        let mut system = System::find(root.0.path());
        assert_eq!(system.limit, Some(5000));

        root.write("sys/fs/cgroup/pods/a/memory.high", "4000\n");
        system.refresh();
        assert_eq!(system.limit, Some(4000));
    }

    #[test]
    fn v1_limit_is_found_on_a_host_and_in_a_container() {
        let cgroup = "4:memory:/docker/a\n1:cpu:/\n0::/\n";
        let host = Root::new(cgroup, &V1.replace("ROOT", "/"));
        host.write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
        host.write("sys/fs/cgroup/memory/docker/a/memory.limit_in_bytes", "7000\n");
        assert_eq!(host.limit(), Some(7000));

        let container = Root::new(cgroup, &V1.replace("ROOT", "/docker/a"));
        container.write("sys/fs/cgroup/memory/memory.limit_in_bytes", "7000\n");
        assert_eq!(container.limit(), Some(7000));

        container.write("sys/fs/cgroup/memory/memory.stat", "rss 1\nhierarchical_memory_limit 6000\n");
        assert_eq!(container.limit(), Some(6000));
    }

    #[test]
    fn memory_in_use_has_sockets_but_no_files() {
        let root = Root::new("0::/\n", V2);
        root.write("proc/self/status", "VmRSS:\t 900 kB\nRssAnon:\t 100 kB\nRssFile:\t 800 kB\n");
        root.write("sys/fs/cgroup/memory.stat", "anon 1\nsock 600\n");

        let mut system = System::find(root.0.path());
        assert_eq!(system.resident(), 102_400);
        assert_eq!(system.sockets, 600);
    }

    #[test]
    fn system_without_proc_has_no_limit() {
        assert_eq!(System::find(Path::new("/no/such/root")).limit, None);
    }
}
