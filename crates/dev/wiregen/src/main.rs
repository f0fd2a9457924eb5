//! Generates the messages and services of `proto/` into the directory in its argument, for `cargo xtask wire`.

use regex::Regex;
use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    let root = Path::new("proto");
    let out = env::args_os().nth(1).ok_or("the output directory is missing")?;
    let protocols = [
        "etcd/rpc.proto",
        "grpc/health.proto",
        "pintle/command.proto",
        "pintle/raft.proto",
        "pintle/peer.proto",
        "pintle/scan.proto",
        "pintle/batch.proto",
        "pintle/tenants.proto",
        "pintle/history.proto",
    ];
    // Without the source information, the code has no comments: `proto/` is the documentation.
    let files =
        protox::Compiler::new([root])?.include_imports(true).open_files(protocols)?.file_descriptor_set();

    // A table of the methods for clients. Members call `pintle.peer` among themselves.
    let mut methods = "pub const METHODS: &[GrpcMethod] = &[".to_owned();
    for file in files.file.iter().filter(|file| file.package() != "pintle.peer") {
        for service in &file.service {
            for method in &service.method {
                let kind = match (method.client_streaming(), method.server_streaming()) {
                    (false, false) => "unary",
                    (true, false) => "client_stream",
                    (false, true) => "server_stream",
                    (true, true) => "bidi_stream",
                };
                let service = format!("{}.{}", file.package(), service.name());
                let name = method.name();
                write!(methods, "GrpcMethod {{ service: {service:?}, name: {name:?}, kind: {kind:?} }},")?;
            }
        }
    }
    fs::write(Path::new(&out).join("methods.rs"), methods + "];")?;

    tonic_prost_build::configure()
        .out_dir(&out)
        .bytes(".")
        .codec_path("crate::codec::SizedCodec")
        .build_transport(false)
        .compile_fds(files)?;

    for entry in fs::read_dir(out)? {
        let path = entry?.path();
        fs::write(&path, without_async_trait(&fs::read_to_string(&path)?))?;

        let mut rustfmt = Command::new("rustfmt");
        rustfmt.args(["--edition", "2024", "--config-path", "rustfmt.toml"]).arg(&path);
        if !rustfmt.status()?.success() {
            return Err(format!("rustfmt failed on {}", path.display()).into());
        }
    }
    Ok(())
}

/// Turns the methods of the services into plain `async` ones. With the lifetime bounds that `async_trait` adds, the compiler
/// proves again for many methods that the whole member is `Sync`, which takes a fifth of the time to build its crate.
fn without_async_trait(code: &str) -> String {
    // The methods of clients are public, and have a body.
    let method = Regex::new(r"(?m)^( *)async (fn \w+\([^;]*?\)) -> ([^;]*);").expect("the pattern is valid");
    let code = method.replace_all(code, "$1$2 -> impl Future<Output = $3> + std::marker::Send;");
    code.replace("#[async_trait]\n", "")
}
