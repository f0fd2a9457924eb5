//! Rotated log files: names, number, age and compression.
//!
//! Upstream: gopkg.in/natefinch/lumberjack.v2

use flate2::Compression;
use flate2::write::GzEncoder;
use parking_lot::Mutex;
use pintle_config::AuditLogConfig;
use pintle_meta::time::MicroTime;
use pintle_sources::micro_time;
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const COMPRESSED_SUFFIX: &str = ".gz";
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Length of a time in a file name: `2006-01-02T15-04-05.000`.
const TIME_LENGTH: usize = 23;
/// Length of its date, with the `T`.
const DATE_LENGTH: usize = 11;

/// Rotated files of one log file.
#[derive(Debug)]
pub(super) struct Backups {
    directory: PathBuf,
    /// Name before and after the time: `audit-`, `.log`.
    prefix: String,
    extension: String,
    /// 0 for no limit.
    max_backups: u64,
    /// In days; 0 for no limit.
    max_age: u64,
    compress: bool,
    /// Held while files are deleted and compressed.
    cleaning: Mutex<()>,
}

/// Rotated file.
#[derive(Debug)]
struct Backup {
    path: PathBuf,
    /// When it was rotated.
    time: MicroTime,
    is_compressed: bool,
}

impl Backups {
    pub(super) fn of(config: &AuditLogConfig) -> Backups {
        let name = config.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (stem, extension) = name.split_at(name.rfind('.').unwrap_or(name.len()));
        let directory = config.path.parent().filter(|directory| !directory.as_os_str().is_empty());

        Backups {
            directory: directory.unwrap_or(Path::new(".")).to_owned(),
            prefix: format!("{stem}-"),
            extension: extension.to_owned(),
            max_backups: config.max_backups,
            max_age: config.max_age,
            compress: config.compress,
            cleaning: Mutex::new(()),
        }
    }

    /// Path for a file that is rotated at `now`, since the Unix epoch. It has the first free time, so that no
    /// file is replaced.
    pub(super) fn next_path(&self, now: Duration) -> PathBuf {
        let mut time = now;
        loop {
            let stamp = micro_time(time).to_string()[..TIME_LENGTH].replace(':', "-");
            let path = self.directory.join(format!("{}{stamp}{}", self.prefix, self.extension));
            if !exists(&path) {
                return path;
            }

            time += Duration::from_millis(1);
        }
    }

    /// Deletes files that are too many or too old, and compresses the others if that is set.
    pub(super) fn clean_up(&self, now: Duration) -> io::Result<()> {
        if self.max_backups == 0 && self.max_age == 0 && !self.compress {
            return Ok(());
        }

        let _one_at_a_time = self.cleaning.lock();
        let days = u32::try_from(self.max_age).unwrap_or(u32::MAX);
        let oldest = micro_time(now.saturating_sub(DAY.saturating_mul(days)));

        let mut times = BTreeSet::new();
        for backup in self.all()? {
            // A file and its compressed copy have the same time.
            times.insert(backup.time);
            let is_surplus = self.max_backups > 0 && times.len() as u64 > self.max_backups;
            let is_too_old = self.max_age > 0 && backup.time < oldest;

            if is_surplus || is_too_old {
                fs::remove_file(&backup.path)?;
            } else if self.compress && !backup.is_compressed {
                compress(&backup.path)?;
            }
        }
        Ok(())
    }

    /// Rotated files, the newest first.
    fn all(&self) -> io::Result<Vec<Backup>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            if let Some(backup) = self.parse(entry?.path()) {
                found.push(backup);
            }
        }

        found.sort_by_key(|backup| std::cmp::Reverse(backup.time));
        Ok(found)
    }

    /// `None` if the name is not that of a rotated file.
    fn parse(&self, path: PathBuf) -> Option<Backup> {
        let name = path.file_name()?.to_str()?;
        let is_compressed = name.ends_with(COMPRESSED_SUFFIX);
        let name = name.strip_suffix(COMPRESSED_SUFFIX).unwrap_or(name);

        let stamp = name.strip_prefix(&self.prefix)?.strip_suffix(&self.extension)?;
        if stamp.len() != TIME_LENGTH || !stamp.is_ascii() {
            return None;
        }

        let (date, clock) = stamp.split_at(DATE_LENGTH);
        let time = MicroTime::parse(&format!("{date}{}000Z", clock.replace('-', ":"))).ok()?;
        Some(Backup { path, time, is_compressed })
    }
}

fn exists(path: &Path) -> bool {
    path.exists() || compressed_path(path).exists()
}

fn compressed_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(COMPRESSED_SUFFIX);
    name.into()
}

/// Replaces a file by its compressed copy.
fn compress(path: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let file = options.write(true).create(true).truncate(true).mode(0o600).open(compressed_path(path))?;

    let mut encoder = GzEncoder::new(file, Compression::default());
    io::copy(&mut File::open(path)?, &mut encoder)?;
    encoder.finish()?.sync_all()?;

    fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2024-05-06T07:08:09.123Z
    const NOW: Duration = Duration::from_millis(1_714_979_289_123);

    fn backups(name: &str, max_backups: u64, max_age: u64) -> Backups {
        let directory = std::env::temp_dir().join(format!("pintle-audit-{name}-{}", std::process::id()));
        let _missing = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory).unwrap();

        Backups {
            directory,
            prefix: "audit-".to_owned(),
            extension: ".log".to_owned(),
            max_backups,
            max_age,
            compress: false,
            cleaning: Mutex::new(()),
        }
    }

    fn left(backups: &Backups) -> Vec<String> {
        let entries = fs::read_dir(&backups.directory).unwrap();
        let mut names: Vec<_> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn names_are_those_of_kube_apiserver_and_unique() {
        let backups = backups("names", 0, 0);
        let first = backups.next_path(NOW);
        assert_eq!(first, backups.directory.join("audit-2024-05-06T07-08-09.123.log"));

        fs::write(&first, "").unwrap();
        assert_eq!(backups.next_path(NOW), backups.directory.join("audit-2024-05-06T07-08-09.124.log"));

        fs::remove_dir_all(&backups.directory).unwrap();
    }

    #[test]
    fn surplus_and_old_files_are_deleted() {
        let names = [
            "audit-2024-05-01T00-00-00.000.log",
            "audit-2024-05-04T00-00-00.000.log.gz",
            "audit-2024-05-05T00-00-00.000.log",
            "audit-2024-05-05T00-00-00.000.log.gz",
            "audit-2024-05-06T00-00-00.000.log",
            "audit-old.log",
            "audit.log",
        ];

        for (max_backups, max_age, wanted) in [(2, 0, &names[2..]), (0, 3, &names[1..]), (0, 0, &names[..])] {
            let backups = backups("limits", max_backups, max_age);
            for name in names {
                fs::write(backups.directory.join(name), "").unwrap();
            }

            backups.clean_up(NOW).unwrap();
            assert_eq!(left(&backups), wanted, "{max_backups} files, {max_age} days");

            fs::remove_dir_all(&backups.directory).unwrap();
        }
    }
}
