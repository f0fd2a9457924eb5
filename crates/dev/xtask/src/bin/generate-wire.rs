//! Generates the messages and services of `proto/` into the directory in its argument, for `cargo xtask wire`.
//!
//! prost generates the messages. The clients and servers have the names and signatures that tonic's generator gives
//! them, but tonic's generator repeats the whole handling of a call for each method. Here a method calls
//! `crates/storage/wire/src/service.rs` for that.

use prost_build::{Method, Service, ServiceGenerator};
use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Services that Pintle serves but never calls.
const WITHOUT_CLIENT: [&str; 1] = ["Health"];

/// Enums whose values Pintle prints or parses by their names in `proto/`.
const NAMED_ENUMS: [&str; 3] = ["AlarmType", "EventType", "Type"];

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
    ];
    let files = protox::compile(protocols, [root])?;

    // A table of the methods for clients. Members call `pintle.peer` among themselves.
    let mut methods = "pub const METHODS: &[GrpcMethod] = &[".to_owned();
    for file in files.file.iter().filter(|file| file.package() != "pintle.peer") {
        for service in &file.service {
            for method in &service.method {
                let kind = kind(method.client_streaming(), method.server_streaming());
                let service = format!("{}.{}", file.package(), service.name());
                let name = method.name();
                write!(methods, "GrpcMethod {{ service: {service:?}, name: {name:?}, kind: {kind:?} }},")?;
            }
        }
    }
    fs::write(Path::new(&out).join("methods.rs"), methods + "];")?;

    let mut config = prost_build::Config::new();
    config.out_dir(&out).bytes(["."]).service_generator(Box::new(Services));
    config.compile_fds(files)?;

    for entry in fs::read_dir(out)? {
        let path = entry?.path();
        fs::write(&path, shorten(&fs::read_to_string(&path)?))?;
        let mut rustfmt = Command::new("rustfmt");
        rustfmt.args(["--edition", "2024", "--config-path", "rustfmt.toml"]).arg(&path);
        if !rustfmt.status()?.success() {
            return Err(format!("rustfmt failed on {}", path.display()).into());
        }
    }
    Ok(())
}

/// Generated code without unused names of enum values, and without doc comments: `proto/` is the documentation.
fn shorten(code: &str) -> String {
    let mut kept = String::new();
    let mut lines = code.lines();
    while let Some(line) = lines.next() {
        if begins_unused_names(line) {
            let end = line.replace(line.trim_start(), "}");
            lines.find(|line| *line == end);
        } else if !line.trim_start().starts_with("///") {
            kept.extend([line, "\n"]);
        }
    }
    kept
}

/// Whether a line is like `impl SortOrder {`. prost generates such blocks only for the names of enum values.
fn begins_unused_names(line: &str) -> bool {
    let name = line.trim_start().strip_prefix("impl ").and_then(|rest| rest.strip_suffix(" {"));
    name.is_some_and(|name| !name.contains(' ') && !NAMED_ENUMS.contains(&name))
}

/// The label `grpc_type` of a method in metrics. It also names the function of `Server` that serves the method.
fn kind(client_streaming: bool, server_streaming: bool) -> &'static str {
    match (client_streaming, server_streaming) {
        (false, false) => "unary",
        (true, false) => "client_stream",
        (false, true) => "server_stream",
        (true, true) => "bidi_stream",
    }
}

/// Generates two modules for each service, for example `kv_client` and `kv_server`.
struct Services;

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        if !WITHOUT_CLIENT.contains(&service.name.as_str()) {
            code.push_str(&client(&service));
        }
        code.push_str(&server(&service));
    }
}

fn full_name(service: &Service) -> String {
    format!("{}.{}", service.package, service.proto_name)
}

fn path(service: &Service, method: &Method) -> String {
    format!("/{}/{}", full_name(service), method.proto_name)
}

fn client(service: &Service) -> String {
    let name = &service.name;
    let module = name.to_lowercase();
    let methods: String = service.methods.iter().map(|method| client_method(service, method)).collect();
    format!(
        "pub mod {module}_client {{
            use crate::service::prelude::*;
            pub type {name}Client<T> = Client<T, {name}Methods>;
            #[derive(Debug, Clone)]
            pub struct {name}Methods;
            impl<T> {name}Client<T>
            where
                T: GrpcService<tonic::body::Body>,
                T::Error: Into<StdError>,
                T::ResponseBody: Body<Data = Bytes> + Send + 'static,
                <T::ResponseBody as Body>::Error: Into<StdError> + Send,
            {{ {methods} }}
        }}"
    )
}

fn client_method(service: &Service, method: &Method) -> String {
    let Method { name, input_type, output_type, .. } = method;
    let path = path(service, method);
    let (request, convert) = match method.client_streaming {
        true => (format!("IntoStreamingRequest<Message = super::{input_type}>"), "into_streaming_request"),
        false => (format!("IntoRequest<super::{input_type}>"), "into_request"),
    };
    let response = match method.server_streaming {
        true => format!("Streaming<super::{output_type}>"),
        false => format!("super::{output_type}"),
    };
    let call = match (method.client_streaming, method.server_streaming) {
        (false, false) => "unary",
        (true, false) => "client_streaming",
        (false, true) => "server_streaming",
        (true, true) => "streaming",
    };
    format!(
        "pub async fn {name}(&mut self, request: impl {request}) -> Reply<{response}> {{
            self.grpc.ready().await.map_err(not_ready)?;
            let path = PathAndQuery::from_static({path:?});
            self.grpc.{call}(request.{convert}(), path, SizedCodec::default()).await
        }}"
    )
}

fn server(service: &Service) -> String {
    let name = &service.name;
    let module = name.to_lowercase();
    let full_name = full_name(service);
    let methods: String = service.methods.iter().map(trait_method).collect();
    let routes: String = service.methods.iter().map(|method| route(service, method)).collect();
    format!(
        "pub mod {module}_server {{
            use crate::service::prelude::*;
            #[async_trait]
            pub trait {name}: Send + Sync + 'static {{ {methods} }}
            pub type {name}Server<T> = Server<T, {name}Router>;
            #[derive(Debug)]
            pub struct {name}Router;
            impl<T: {name}> Router<T> for {name}Router {{
                const SERVICE: &'static str = {full_name:?};
                fn route(server: &Server<T, Self>, request: http::Request<impl RequestBody>) -> ResponseFuture {{
                    match request.uri().path() {{
                        {routes}
                        _ => unknown_method(),
                    }}
                }}
            }}
        }}"
    )
}

fn trait_method(method: &Method) -> String {
    let Method { name, proto_name, input_type, output_type, .. } = method;
    let request = match method.client_streaming {
        true => format!("Request<Streaming<super::{input_type}>>"),
        false => format!("Request<super::{input_type}>"),
    };
    if !method.server_streaming {
        return format!("async fn {name}(&self, request: {request}) -> Reply<super::{output_type}>;");
    }
    format!(
        "type {proto_name}Stream: Stream<Item = Result<super::{output_type}, Status>> + Send + 'static;
        async fn {name}(&self, request: {request}) -> Reply<Self::{proto_name}Stream>;"
    )
}

fn route(service: &Service, method: &Method) -> String {
    let path = path(service, method);
    let kind = kind(method.client_streaming, method.server_streaming);
    format!("{path:?} => server.{kind}(request, |service, request| service.{}(request)),", method.name)
}
