//! Debian package: an `ar` archive with the control files and the files to install.
//!
//! cargo-deb 3.8 would replace only the archive and the control file. xtask would still have to stage all files, and
//! every packager would have to install the plugin.

use super::file_tree::{FileTree, gzip};
use super::release::{Program, Release};
use crate::failure::Failure;
use crate::file::read;
use crate::program;
use std::path::{Path, absolute};
use std::process::Command;
use time::format_description::well_known::Rfc2822;

/// Installed files: path, and source in `deploy/`. Files in `etc` are configuration files, which an upgrade does not
/// overwrite.
const FILES: [(&str, &str); 14] = [
    ("etc/needrestart/conf.d/pintle.conf", "debian/needrestart.conf"),
    ("etc/pintle/apiserver.env", "systemd/apiserver.env"),
    ("etc/pintle/archive.env", "systemd/archive.env"),
    ("etc/pintle/storage.env", "systemd/storage.env"),
    ("lib/systemd/system/pintle-apiserver.service", "systemd/pintle-apiserver.service"),
    ("lib/systemd/system/pintle-archive.service", "systemd/pintle-archive.service"),
    ("lib/systemd/system/pintle-storage.service", "systemd/pintle-storage.service"),
    ("usr/lib/sysusers.d/pintle.conf", "systemd/sysusers.conf"),
    ("usr/lib/tmpfiles.d/pintle.conf", "systemd/tmpfiles.conf"),
    ("usr/share/doc/pintle/copyright", "debian/copyright"),
    ("usr/share/lintian/overrides/pintle", "debian/lintian-overrides"),
    ("usr/share/pintle/monitoring/dashboard.json", "monitoring/dashboard.json"),
    ("usr/share/pintle/monitoring/prometheus.yml", "monitoring/prometheus.yml"),
    ("usr/share/pintle/monitoring/rules.yaml", "monitoring/rules.yaml"),
];
/// Shells, and where Debian's build of each looks for completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/pintle"),
    ("fish", "usr/share/fish/vendor_completions.d/pintle.fish"),
    ("zsh", "usr/share/zsh/vendor-completions/_pintle"),
];
/// Scripts that dpkg runs.
const SCRIPTS: [&str; 3] = ["postinst", "prerm", "postrm"];

/// Builds the package.
///
/// # Errors
/// If a file can't be read, or the server does not run on this machine.
pub(super) fn package(release: &Release) -> Result<Vec<u8>, Failure> {
    let mut data = FileTree::default();
    for Program { name, content, .. } in &release.programs {
        data.file(&format!("usr/bin/{name}"), 0o755, content.clone());

        let manual = source_of(&format!("{name}.1"))?;
        data.file(&format!("usr/share/man/man1/{name}.1.gz"), 0o644, gzip(&manual));
    }

    for (path, source) in FILES {
        data.file(path, 0o644, source_of(source)?);
    }
    for (shell, path) in COMPLETIONS {
        data.file(path, 0o644, completion(release.server(), shell)?);
    }

    data.file("usr/share/doc/pintle/changelog.gz", 0o644, gzip(changelog(release).as_bytes()));
    for name in ["CHANGELOG.md", "SECURITY.md"] {
        data.file(&format!("usr/share/doc/pintle/{name}.gz"), 0o644, gzip(&read(Path::new(name))?));
    }
    release.add_licenses(&mut data, "usr/share/doc/pintle/");

    let mut control = FileTree::default();
    control.file("control", 0o644, description(release, &data)?);
    let configuration = data.files().filter(|path| path.starts_with("etc/"));
    control.file("conffiles", 0o644, configuration.map(|path| format!("/{path}\n")).collect::<String>());
    for script in SCRIPTS {
        control.file(script, 0o755, source_of(&format!("debian/{script}"))?);
    }

    let mut package = ar::Builder::new(Vec::new());
    let parts = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", gzip(&control.tar("./", release.time))),
        ("data.tar.gz", gzip(&data.tar("./", release.time))),
    ];
    for (name, content) in parts {
        let mut header = ar::Header::new(name.into(), content.len() as u64);
        header.set_mode(0o100644);
        header.set_mtime(release.time);
        package.append(&header, content.as_slice()).expect("writing to memory does not fail");
    }
    Ok(package.into_inner().expect("writing to memory does not fail"))
}

fn source_of(name: &str) -> Result<Vec<u8>, Failure> {
    read(&Path::new("deploy").join(name))
}

/// Completion script that the packaged server prints, so that it has the flags of that build.
fn completion(server: &Program, shell: &str) -> Result<Vec<u8>, Failure> {
    // A bare file name would be looked up in PATH.
    let path = absolute(&server.path).map_err(|error| Failure::file(&server.path, error))?;
    program::stdout(Command::new(path).args(["completion", shell]))
}

/// The file `control`: `deploy/debian/control`, and the fields that depend on the programs.
fn description(release: &Release, data: &FileTree) -> Result<String, Failure> {
    let fixed = String::from_utf8_lossy(&source_of("debian/control")?).into_owned();
    let Release { version, architecture, programs, maintainer, .. } = release;
    let minor = programs.iter().filter_map(|program| glibc(&program.content)).max();
    let glibc = minor.map(|minor| format!("libc6 (>= 2.{minor}), ")).unwrap_or_default();
    Ok(fixed
        .replace("${version}", version)
        .replace("${architecture}", architecture)
        .replace("${size}", &data.size().div_ceil(1024).to_string())
        .replace("${glibc}", &glibc)
        .replace("${maintainer}", maintainer))
}

/// Newest minor version of glibc that the program needs, from the names of symbol versions such as `GLIBC_2.34`.
fn glibc(program: &[u8]) -> Option<u32> {
    const PREFIX: &[u8] = b"GLIBC_2.";
    let starts = program.windows(PREFIX.len()).enumerate().filter(|(_, window)| *window == PREFIX);
    let minor = |(at, _): (usize, _)| {
        let digits = program[at + PREFIX.len()..].iter().take_while(|byte| byte.is_ascii_digit());
        digits.map(|digit| char::from(*digit)).collect::<String>().parse::<u32>().ok()
    };
    starts.filter_map(minor).max()
}

/// Debian requires a changelog; this one only names the release.
fn changelog(release: &Release) -> String {
    let date = release.date_time().and_then(|time| time.format(&Rfc2822).ok()).unwrap_or_default();
    let Release { version, maintainer, .. } = release;
    format!(
        "pintle ({version}) stable; urgency=medium\n\n  * Release {version}.\n\n -- {maintainer}  {date}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_required_glibc_is_found() {
        assert_eq!(glibc(b"..GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.4\0"), Some(34));
        assert_eq!(glibc(b"static"), None);
    }
}
