//! Unpacks a snapshot as installers and cron jobs save it.

use crate::ctl::progress::Progress;
use crate::ctl::scratch_dir::ScratchDir;
use flate2::read::MultiGzDecoder;
use pintle_command::failure::Failure;
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::path::Path;
use zip::ZipArchive;

/// Far more than any cluster has. It ends a file that would unpack without end.
const BYTES_MAX: u64 = 128 << 30;
const PACKED_HELP: &str = "the file may be cut or damaged; fetch it again, or take another snapshot";
const SPACE_HELP: &str = "the unpacked snapshot needs space there; choose another directory with $TMPDIR, or for \
    `pintle dev` with --data-dir";

/// Unpacks a file whose `format` is gzip, zstd or zip, on the disk of the directory `scratch`. `None` for another format.
///
/// The result has all Secrets, so it has no name: it is gone when the process ends, also by a signal.
pub(super) fn unpack(format: &str, packed: &Path, scratch: &Path) -> Result<Option<File>, Failure> {
    let unreadable = |error: io::Error| Failure::file(packed, &error, PACKED_HELP);
    let unwritable = |error: io::Error| Failure::file(scratch, &error, SPACE_HELP);
    let file = File::open(packed).map_err(unreadable)?;
    let size = file.metadata().map_err(unreadable)?.len();

    let mut zip;
    let mut content: Box<dyn Read> = match format {
        "gzip" => Box::new(MultiGzDecoder::new(&file)),
        "zstd" => Box::new(zstd::Decoder::new(&file).map_err(unreadable)?),
        "zip" => {
            zip = ZipArchive::new(&file).map_err(|error| unreadable(error.into()))?;
            largest_file(&mut zip).map_err(unreadable)?
        }
        _ => return Ok(None),
    };

    let directory = ScratchDir::make(scratch)?;
    let mut output = File::create_new(directory.path().join("unpacked.db")).map_err(unwritable)?;
    drop(directory);

    let mut progress = Progress::new();
    let mut buffer = vec![0; 1 << 20];
    let mut written = 0;
    while written <= BYTES_MAX {
        let length = content.read(&mut buffer).map_err(unreadable)?;
        if length == 0 {
            return Ok(Some(output));
        }
        output.write_all(&buffer[..length]).map_err(unwritable)?;
        written += length as u64;
        progress.show("unpacking", (&file).stream_position().map_err(unreadable)?, size);
    }
    Err(unreadable(io::Error::other(format!("it unpacks to more than {} GiB", BYTES_MAX >> 30))))
}

/// RKE puts a small file with its own state beside the snapshot. So with several files, this says which one it takes.
fn largest_file<'a>(zip: &'a mut ZipArchive<&File>) -> io::Result<Box<dyn Read + 'a>> {
    let mut sizes = Vec::new();
    for index in 0..zip.len() {
        sizes.push((zip.by_index_raw(index)?.size(), index));
    }

    let (_, index) = sizes.iter().max().ok_or_else(|| io::Error::other("the zip file is empty"))?;
    let largest = zip.by_index(*index)?;
    if sizes.len() > 1 {
        pintle_command::errln!(
            "note: the zip file has several entries; reading the largest, {:?}",
            largest.name()
        );
    }
    Ok(Box::new(largest))
}
