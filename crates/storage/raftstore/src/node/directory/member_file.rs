//! `member.json`: who a member is, and what it must remember even if its log and its state are lost.
//!
//! The file has a checksum and a copy, `member.copy`. Each change is written to one after the other, so that one of them
//! is always intact. Earlier releases ignore the copy and the fields that they don't know, and drop the checksum when
//! they change the file.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the checksum also covers the fields of later releases, and no request reads this file"
)]

use crate::files::{Files, is_media_error, peek_small_file, read_small_file};
use crate::node::directory::data_dir::{DataDir, DataDirError};
use crate::node::directory::identity::Identity;
use crate::node::directory::restore_guard;
use crate::node::recovery::State;
use crate::node::recovery::repairs::Part;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::ops::Not;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Name of the file in the data directory.
pub const MEMBER_FILE: &str = "member.json";
/// Name of its copy.
pub const MEMBER_COPY: &str = "member.copy";
/// Name of either while it is written.
pub(crate) const MEMBER_UNFINISHED: &str = "member.json.new";

/// Format of a directory that may have compressed data. Release 0.1.0 wrote format 1, and rejects this one.
const FORMAT_COMPRESSED: u32 = 2;
/// The field with the checksum of all other fields.
const CHECKSUM: &str = "checksum";

/// Whose `member.json` is in the data directory now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node) enum Owner {
    /// The one that this process has read or written last.
    This,
    /// One that any other process has written.
    Other,
    /// Both files are missing or damaged.
    Nobody,
}

/// Content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberJson {
    format: u32,
    cluster: String,
    member: String,
    token: String,
    #[serde(flatten, with = "state_fields")]
    pub(crate) state: State,
    /// The random number with which a directory without an ID claims one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) claimant: Option<u64>,
    /// Whether a log was created. From then on, a missing one is damage.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) log: bool,
    /// The same for the witness of the log.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) witness: bool,
    /// Whether each entry was synced in the log before it reached the state database or a snapshot. Earlier releases
    /// don't ensure that, and they drop this field.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) logs_first: bool,
    /// The other members, which may differ from those in the flags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peers: Option<RecordedPeers>,
    /// Number of repairs. A repair may restart the process, so they can't be counted in memory.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) repairs: BTreeMap<Part, u64>,
    /// Time of the last one, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) repaired_at: Option<u64>,
    /// The random number of the process that has written the file last. IDs follow from the flags, so only this number
    /// tells the directory of a running member from an earlier copy, or from a volume that is mounted over it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    process: Option<u64>,
    /// Grows with each change, so that the newer of two intact files is known.
    #[serde(default)]
    sequence: u64,
}

/// The [`State`] as the fields that release 0.4.0 reads and writes.
mod state_fields {
    use crate::node::State;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::ops::Not;

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    struct Fields {
        #[serde(skip_serializing_if = "Not::not")]
        unproven: bool,
        #[serde(skip_serializing_if = "Not::not")]
        alone: bool,
        #[serde(skip_serializing_if = "Not::not")]
        lost: bool,
        #[serde(skip_serializing)]
        doubt: Option<Doubt>,
    }

    /// Earlier releases have run on a log that may have lost entries.
    #[derive(Deserialize)]
    struct Doubt {
        /// If it is false, a power loss has only interrupted a write.
        is_damage: bool,
    }

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(in crate::node) fn serialize<S: Serializer>(state: &State, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = Fields {
            unproven: matches!(state, State::New | State::Rejoining),
            alone: matches!(state, State::Alone | State::Contested),
            lost: matches!(state, State::Rejoining | State::Contested),
            doubt: None,
        };
        fields.serialize(serializer)
    }

    pub(in crate::node) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<State, D::Error> {
        Ok(match Fields::deserialize(deserializer)? {
            Fields { lost: true, alone: true, .. } => State::Contested,
            Fields { lost: true, .. } | Fields { doubt: Some(Doubt { is_damage: true }), .. } => {
                State::Rejoining
            }
            Fields { alone: true, .. } => State::Alone,
            Fields { unproven: true, .. } => State::New,
            Fields { .. } => State::Member,
        })
    }
}

/// The other members in an applied membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedPeers {
    /// Index of the entry that has set them.
    pub(crate) index: u64,
    /// Their peer URLs, by member ID.
    pub(crate) urls: BTreeMap<u64, Vec<String>>,
}

impl MemberJson {
    pub(crate) fn set_identity(&mut self, identity: &Identity) {
        self.format = FORMAT_COMPRESSED;
        self.cluster = format!("{:x}", identity.cluster);
        self.member = format!("{:x}", identity.member);
        self.token.clone_from(&identity.token);
    }

    fn identity(&self) -> Option<Identity> {
        let id = |text: &str| u64::from_str_radix(text, 16).ok();
        Some(Identity { cluster: id(&self.cluster)?, member: id(&self.member)?, token: self.token.clone() })
    }

    fn encode(&self) -> serde_json::Result<Vec<u8>> {
        let mut fields = serde_json::to_value(self)?;
        fields[CHECKSUM] = checksum(&fields).into();
        serde_json::to_vec_pretty(&fields)
    }

    /// Also returns whether the file has a checksum. The error says what is damaged.
    fn decode(text: &[u8]) -> Result<(MemberJson, bool), String> {
        let mut fields: Value = serde_json::from_slice(text).map_err(|error| error.to_string())?;
        let stored = fields.as_object_mut().and_then(|fields| fields.remove(CHECKSUM));
        // Only this release and later ones write a sequence number.
        let needs_checksum = stored.is_some() || fields.get("sequence").is_some();
        if needs_checksum && stored != Some(checksum(&fields).into()) {
            return Err("its checksum is wrong".to_owned());
        }

        let mut contents: MemberJson = serde_json::from_value(fields).map_err(|error| error.to_string())?;
        // Every start writes the file, and then compressed data.
        contents.format = contents.format.max(FORMAT_COMPRESSED);
        if contents.identity().is_none() {
            return Err("an ID is not a hexadecimal number".to_owned());
        }
        Ok((contents, needs_checksum))
    }
}

/// The checksum of the fields. It does not depend on their order or on white space.
fn checksum(fields: &Value) -> u32 {
    let mut sorted = fields.clone();
    sorted.sort_all_objects();
    crc32c::crc32c(sorted.to_string().as_bytes())
}

/// The two files of a data directory.
#[derive(Debug)]
pub struct MemberFile {
    pub(in crate::node) directory: Arc<dyn Files>,
    /// Path of `member.json`, for messages.
    path: PathBuf,
    /// The durable content. It has no identity in a new directory.
    contents: Mutex<MemberJson>,
    /// Locked while the files are written or verified. Readers of `contents` don't wait for the disk.
    writing: Mutex<()>,
    /// The files that were damaged when they were read, with the reason.
    damage: Vec<(&'static str, String)>,
    /// Returns the time since 1970, for the record of a repair.
    pub(in crate::node) since_epoch: fn() -> Duration,
    /// The random number of this process, if it runs a member.
    pub(in crate::node) process: Option<u64>,
}

impl MemberFile {
    /// Reads both files, and changes nothing.
    ///
    /// # Errors
    /// [`DataDirError`] after an I/O error that leaves no intact file, or if a newer release has written the directory. Damage is no error.
    pub fn read(directory: Arc<dyn Files>, data_dir: &std::path::Path) -> Result<MemberFile, DataDirError> {
        let path = data_dir.join(MEMBER_FILE);
        let read = |name| {
            read_one(&*directory, name)
                .map_err(|source| DataDirError::Io { path: data_dir.join(name), source })
        };

        let files = match (read(MEMBER_FILE)?, read(MEMBER_COPY)?) {
            // A detached volume fails every read. That must not look like an empty directory.
            (Err(source), Err(_)) | (Err(_), Err(source)) if is_media_error(&source) => {
                return Err(DataDirError::Io { path, source });
            }
            (original, copy) => (original.map_err(reason), copy.map_err(reason)),
        };

        let (contents, damage) = match files {
            (Ok((original, true)), Ok((copy, _))) if copy.sequence > original.sequence => {
                (copy, vec![(MEMBER_FILE, "it is outdated".to_owned())])
            }
            // An earlier release has written the original. The next change must be newer than the copy.
            (Ok((original, false)), Ok((copy, _))) => {
                (MemberJson { sequence: copy.sequence, ..original }, Vec::new())
            }
            // The first change writes no copy before a crash, and an earlier release writes none at all.
            (Ok((original, true)), Err(reason)) if original.log => (original, vec![(MEMBER_COPY, reason)]),
            (Ok((original, _)), _) => (original, Vec::new()),
            (Err(reason), Ok((copy, _))) => (copy, vec![(MEMBER_FILE, reason)]),
            (Err(reason), Err(_)) => (MemberJson::default(), vec![(MEMBER_FILE, reason)]),
        };

        let format = contents.format;
        if format > FORMAT_COMPRESSED {
            let reason = format!(
                "it has format {format}, but this version supports formats up to {FORMAT_COMPRESSED}"
            );
            return Err(DataDirError::Unreadable { path, reason });
        }
        Ok(MemberFile {
            directory,
            path,
            contents: Mutex::new(contents),
            writing: Mutex::default(),
            damage,
            since_epoch: Duration::default,
            process: None,
        })
    }

    /// Reads the files of a data directory.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    pub fn open(data_dir: &dyn DataDir) -> Result<MemberFile, DataDirError> {
        MemberFile::read(data_dir.files(), &data_dir.path())
    }

    /// Identity of the member. `None` if the directory is new, or both files are lost.
    pub fn identity(&self) -> Option<Identity> {
        self.contents.lock().identity()
    }

    /// The stored state of recovery.
    pub fn state(&self) -> State {
        self.contents.lock().state
    }

    /// Finds out whose directory this is now. It is cheap, because it reads from the page cache. Blocks.
    pub(in crate::node) fn owner(&self) -> io::Result<Owner> {
        let own = self.contents();
        let mut owner = Ok(Owner::Nobody);

        for name in [MEMBER_FILE, MEMBER_COPY] {
            let text = match peek_small_file(&*self.directory, name)? {
                Ok(text) => text,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => {
                    owner = Err(error);
                    continue;
                }
            };
            let Ok((found, _)) = MemberJson::decode(&text) else { continue };
            let is_written_here = found.process == self.process && found.sequence >= own.sequence;
            // On a full disk, the file is still the one that this process has read.
            let is_as_read =
                MemberJson { sequence: own.sequence, ..found } == own && own.process != self.process;
            if is_written_here || is_as_read {
                return Ok(Owner::This);
            }
            owner = Ok(Owner::Other);
        }

        let is_being_restored = peek_small_file(&*self.directory, restore_guard::UNFINISHED)?.is_ok();
        if is_being_restored { Ok(Owner::Other) } else { owner }
    }

    /// Fails unless the directory is still that of this member, or still a new one. Blocks.
    pub(in crate::node) fn check_owner(&self) -> io::Result<()> {
        let expected = if self.identity().is_some() { Owner::This } else { Owner::Nobody };
        if self.process.is_none() || self.owner()? == expected {
            return Ok(());
        }
        Err(io::Error::new(
            io::ErrorKind::NotFound,
            "the data directory was emptied or replaced while this member ran",
        ))
    }

    /// The files that were missing or damaged when they were read, with the reason. That includes `member.json` in a
    /// new directory.
    pub fn damage(&self) -> &[(&'static str, String)] {
        &self.damage
    }

    /// A copy of the content.
    pub(crate) fn contents(&self) -> MemberJson {
        self.contents.lock().clone()
    }

    /// Why a directory has no identity.
    pub(crate) fn why_unreadable(&self) -> String {
        self.damage.first().map_or("it is missing", |(_, reason)| reason).to_owned()
    }

    /// Stores the identity durably.
    pub(crate) fn write_identity(&self, identity: &Identity, state: State) -> Result<(), DataDirError> {
        self.change(|contents| {
            contents.set_identity(identity);
            contents.state = state;
        })
    }

    /// Changes the content durably. Needs no disk space if the change has no effect. Blocks.
    pub(crate) fn change(&self, change: impl FnOnce(&mut MemberJson)) -> Result<(), DataDirError> {
        let _writing = self.writing.lock();
        let before = self.contents();
        let mut after = before.clone();
        change(&mut after);

        if after == before {
            return Ok(());
        }

        self.check_owner().map_err(|source| self.io(source))?;
        self.write(after)
    }

    /// Writes both files again unless they have the content. Returns what was wrong with them. Blocks.
    pub(crate) fn repair(&self) -> Result<Option<String>, DataDirError> {
        let _writing = self.writing.lock();
        let contents = self.contents();

        for name in [MEMBER_FILE, MEMBER_COPY] {
            let reason = match read_one(&*self.directory, name).map_err(|source| self.io(source))? {
                // A change that has failed may have reached one of them.
                Ok((found, true)) if found.sequence >= contents.sequence && found.process == self.process => {
                    continue;
                }
                // This process has not written them yet, as after a start on a full disk. That is no damage.
                Ok(_) if contents.process != self.process => return self.write(contents).map(|()| None),
                Ok(_) => "it is outdated".to_owned(),
                Err(error) => reason(error),
            };

            self.write(contents)?;
            return Ok(Some(format!("{name}: {reason}")));
        }
        Ok(None)
    }

    fn write(&self, mut contents: MemberJson) -> Result<(), DataDirError> {
        contents.sequence += 1;
        contents.process = self.process;
        let text = contents.encode().map_err(|error| self.io(error.into()))?;

        for name in [MEMBER_FILE, MEMBER_COPY] {
            self.replace(name, &text).map_err(|source| self.io(source))?;
        }
        *self.contents.lock() = contents;
        Ok(())
    }

    fn replace(&self, name: &str, text: &[u8]) -> io::Result<()> {
        let file = self.directory.create(MEMBER_UNFINISHED, 0)?;
        file.write_at(text, 0)?;
        // Synced before the rename, so that a crash leaves either the old or the new file, and never a part.
        file.sync()?;
        self.directory.rename(MEMBER_UNFINISHED, name)?;
        self.directory.sync()
    }

    fn io(&self, source: io::Error) -> DataDirError {
        DataDirError::Io { path: self.path.clone(), source }
    }
}

/// Reads one of the two files, as [`MemberJson::decode`] does. The inner error says that it is missing, unreadable or damaged.
fn read_one(directory: &dyn Files, name: &str) -> io::Result<io::Result<(MemberJson, bool)>> {
    Ok(read_small_file(directory, name)?.and_then(|text| MemberJson::decode(&text).map_err(io::Error::other)))
}

#[expect(clippy::needless_pass_by_value, reason = "it is the argument of `map_err`")]
fn reason(error: io::Error) -> String {
    if error.kind() == io::ErrorKind::NotFound { "it is missing".to_owned() } else { error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::MemoryFiles;
    use std::path::Path;

    fn identity() -> Identity {
        Identity { cluster: 0xc, member: 0xa, token: "t".to_owned() }
    }

    fn read(files: &MemoryFiles) -> MemberFile {
        MemberFile::read(Arc::new(files.clone()), Path::new("data")).unwrap()
    }

    fn written() -> MemoryFiles {
        let files = MemoryFiles::new();
        let file = read(&files);
        file.write_identity(&identity(), State::Member).unwrap();
        file.change(|contents| contents.log = true).unwrap();
        files
    }

    #[test]
    fn remembers_each_state_beside_the_other_fields() {
        let files = MemoryFiles::new();
        assert_eq!((read(&files).identity(), read(&files).state()), (None, State::New));

        let files = written();
        for state in [State::New, State::Member, State::Alone, State::Contested, State::Rejoining] {
            read(&files).write_identity(&identity(), state).unwrap();

            let file = read(&files.after_power_loss(|| false));
            assert_eq!((file.identity(), file.state()), (Some(identity()), state));
            assert_eq!((file.contents().format, file.contents().log), (FORMAT_COMPRESSED, true));
        }
    }

    #[test]
    fn no_changed_byte_changes_the_content() {
        let intact = written();
        let expected = read(&intact).contents();

        for name in [MEMBER_FILE, MEMBER_COPY] {
            for offset in 0..intact.bytes(name).len() {
                let files = intact.after_exit();
                files.flip(name, offset);

                let file = read(&files);
                assert_eq!(file.contents(), expected, "{name} at {offset}");
                assert_eq!(file.damage().len(), 1, "{name} at {offset}");
                assert!(file.repair().unwrap().is_some_and(|reason| reason.starts_with(name)));
                assert_eq!(read(&files).damage(), []);
            }
        }
    }

    #[test]
    fn files_that_a_start_could_not_write_are_not_damaged() {
        let files = written();
        let file = MemberFile { process: Some(7), ..read(&files) };
        files.set_full(true);
        assert!(file.repair().is_err());

        files.set_full(false);
        assert_eq!(file.repair().unwrap(), None);
        assert_eq!(read(&files).contents().process, Some(7));
    }

    #[test]
    fn the_file_of_an_earlier_release_wins_over_the_copy() {
        let files = written();
        let earlier = br#"{"format": 2, "cluster": "c", "member": "a", "token": "t", "alone": true}"#;
        files.create(MEMBER_FILE, 0).unwrap().write_at(earlier, 0).unwrap();

        let file = read(&files);
        assert_eq!((file.state(), file.damage()), (State::Alone, &[][..]));
    }

    #[test]
    fn only_a_doubt_after_damage_makes_a_member_of_an_earlier_release_rejoin() {
        for (is_damage, state) in [(true, State::Rejoining), (false, State::Member)] {
            let doubt =
                format!(r#"{{"through": {{"term": 2, "index": {}}}, "is_damage": {is_damage}}}"#, u64::MAX);
            let earlier =
                format!(r#"{{"format": 2, "cluster": "c", "member": "a", "token": "t", "doubt": {doubt}}}"#);
            let files = MemoryFiles::new();
            files.create(MEMBER_FILE, 0).unwrap().write_at(earlier.as_bytes(), 0).unwrap();
            assert_eq!(read(&files).state(), state);
        }
    }

    /// `tests/operations/releases/data/README.md` describes the files.
    #[test]
    fn each_state_that_release_0_5_has_stored_is_read() {
        let stored = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../../tests/operations/releases/formats/30f378b/states");

        for (name, state, member, claimant) in [
            ("new.json", State::New, "8798223cb0cfd19b", Some(3_975_869_472_056_909_091)),
            ("alone.json", State::Alone, "3cc6fb40806d42cc", Some(14_787_957_966_978_040_424)),
            ("contested.json", State::Contested, "3cc6fb40806d42cc", Some(18_423_775_957_716_149_486)),
            ("member.json", State::Member, "e19bbfcc2aab0681", None),
            ("rejoining.json", State::Rejoining, "e19bbfcc2aab0681", Some(5_570_612_172_929_057_865)),
        ] {
            let text = std::fs::read(stored.join(name)).unwrap();
            let files = MemoryFiles::new();
            for copy in [MEMBER_FILE, MEMBER_COPY] {
                files.create(copy, 0).unwrap().write_at(&text, 0).unwrap();
            }

            let file = read(&files);
            let contents = file.contents();
            assert_eq!((file.state(), file.damage()), (state, &[][..]), "{name}");
            assert_eq!((contents.member.as_str(), contents.claimant), (member, claimant), "{name}");
            assert!(contents.logs_first, "{name}");
        }
    }

    #[test]
    fn files_that_the_disk_can_not_read_are_not_missing() {
        let files = written();
        let file = read(&files);
        files.make_unreadable(MEMBER_FILE, 0);
        assert_eq!(read(&files).identity(), Some(identity()));

        files.make_unreadable(MEMBER_COPY, 0);
        assert!(file.owner().is_err_and(|error| is_media_error(&error)));
        assert!(matches!(MemberFile::read(Arc::new(files), Path::new("data")), Err(DataDirError::Io { .. })));
    }

    #[test]
    fn a_newer_format_is_rejected() {
        let files = written();
        read(&files).change(|contents| contents.format = FORMAT_COMPRESSED + 1).unwrap();

        let error = MemberFile::read(Arc::new(files), Path::new("data")).unwrap_err();
        assert!(error.to_string().contains("it has format 3"), "{error}");
    }
}
