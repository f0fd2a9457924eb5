//! `lease`: creates, renews, lists and revokes leases.

use super::cluster::{Cluster, Connection};
use super::key_args::LeaseCommand;
use super::print::{Fields, Format, Header, HeaderOnly, json, outln};
use super::request_error::RequestError;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::output;
use pintle_meta::base64;
use pintle_wire::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
};
use serde::Serialize;
use std::time::Duration;
use tokio::time::sleep;

/// Granted or renewed lease, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
struct Granted {
    #[serde(flatten)]
    header: Header,
    #[serde(rename = "ID")]
    id: i64,
    #[serde(rename = "TTL")]
    ttl: i64,
    /// A renewal has no such field.
    #[serde(rename = "Error", skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct TimeToLive {
    #[serde(flatten)]
    header: Header,
    id: i64,
    ttl: i64,
    #[serde(rename = "granted-ttl")]
    granted_ttl: i64,
    keys: Option<Vec<String>>,
}

#[derive(Debug, Serialize)]
struct Leases {
    #[serde(flatten)]
    header: Header,
    leases: Vec<LeaseBody>,
}

#[derive(Debug, Serialize)]
struct LeaseBody {
    id: i64,
}

/// Runs a subcommand.
pub(super) async fn run(cluster: &Cluster, command: LeaseCommand, format: Format) -> Result<(), Failure> {
    format.check_not_table()?;
    let connection = cluster.connect_any().await?;
    match command {
        LeaseCommand::Grant { ttl } => grant(connection, ttl, format).await,
        LeaseCommand::Revoke { id } => revoke(connection, id, format).await,
        LeaseCommand::Timetolive { id, keys } => time_to_live(connection, id, keys, format).await,
        LeaseCommand::List => list(connection, format).await,
        LeaseCommand::KeepAlive { id, once } => keep_alive(connection, id, once, format).await,
    }
}

async fn grant(mut connection: Connection, ttl: i64, format: Format) -> Result<(), Failure> {
    let request = LeaseGrantRequest { ttl, id: 0 };
    let granted = connection.call(async |member| member.lease.lease_grant(request).await).await?;

    let header = Header::of(granted.header.as_ref());
    let id = granted.id;
    let ttl = granted.ttl;
    match format {
        Format::Json => json(&Granted { header, id, ttl, error: Some(granted.error) }),
        Format::Fields => Fields::of(header).value("ID", id).value("TTL", ttl).print(),
        Format::Simple | Format::Table => outln!("lease {id:016x} granted with TTL({ttl}s)"),
    }
    Ok(())
}

async fn revoke(mut connection: Connection, id: i64, format: Format) -> Result<(), Failure> {
    let request = LeaseRevokeRequest { id };
    let revoked = connection.call(async |member| member.lease.lease_revoke(request).await).await?;

    let header = Header::of(revoked.header.as_ref());
    match format {
        Format::Json => json(&HeaderOnly { header }),
        Format::Fields => Fields::of(header).print(),
        Format::Simple | Format::Table => outln!("lease {id:016x} revoked"),
    }
    Ok(())
}

async fn time_to_live(
    mut connection: Connection,
    id: i64,
    keys: bool,
    format: Format,
) -> Result<(), Failure> {
    let request = LeaseTimeToLiveRequest { id, keys };
    let found = connection.call(async |member| member.lease.lease_time_to_live(request).await).await?;

    let header = Header::of(found.header.as_ref());
    let ttl = found.ttl;
    let granted_ttl = found.granted_ttl;
    match format {
        Format::Json => {
            let encoded: Vec<String> = found.keys.iter().map(|key| base64::encode(key)).collect();
            let keys = if encoded.is_empty() { None } else { Some(encoded) };
            json(&TimeToLive { header, id, ttl, granted_ttl, keys });
        }
        Format::Fields => {
            let fields =
                Fields::of(header).value("ID", id).value("TTL", ttl).value("GrantedTTL", granted_ttl);
            found.keys.iter().fold(fields, |fields, key| fields.bytes("Key", key)).print();
        }
        // The member knows no such lease.
        Format::Simple | Format::Table if ttl < 0 => outln!("lease {id:016x} already expired"),
        Format::Simple | Format::Table => {
            let names: Vec<_> = found.keys.iter().map(|key| String::from_utf8_lossy(key)).collect();
            let names = if keys { format!(", attached keys([{}])", names.join(" ")) } else { String::new() };
            outln!("lease {id:016x} granted with TTL({granted_ttl}s), remaining({ttl}s){names}");
        }
    }
    Ok(())
}

async fn list(mut connection: Connection, format: Format) -> Result<(), Failure> {
    let listed =
        connection.call(async |member| member.lease.lease_leases(LeaseLeasesRequest {}).await).await?;

    let header = Header::of(listed.header.as_ref());
    let ids = listed.leases.iter().map(|lease| lease.id);
    match format {
        Format::Json => json(&Leases { header, leases: ids.map(|id| LeaseBody { id }).collect() }),
        Format::Fields => ids.fold(Fields::of(header), |fields, id| fields.value("ID", id)).print(),
        Format::Simple | Format::Table => {
            outln!("found {} leases", listed.leases.len());
            ids.for_each(|id| outln!("{id:016x}"));
        }
    }
    Ok(())
}

/// Renews a lease, and again after a third of its time to live.
async fn keep_alive(mut connection: Connection, id: i64, once: bool, format: Format) -> Result<(), Failure> {
    loop {
        let requests = futures_util::stream::iter([LeaseKeepAliveRequest { id }]);
        let mut renewed =
            connection.call(async |member| member.lease.lease_keep_alive(requests).await).await?;
        let response = renewed.message().await.map_err(|status| connection.failure(&status.into()))?;
        let Some(response) = response else {
            return Err(connection.failure(&RequestError::Response("no response".to_owned())));
        };

        let header = Header::of(response.header.as_ref());
        let ttl = response.ttl;
        if ttl <= 0 {
            return Err(failed(format!("lease {id:016x} expired or revoked")));
        }

        match format {
            Format::Json => json(&Granted { header, id, ttl, error: None }),
            Format::Fields => Fields::of(header).value("ID", id).value("TTL", ttl).print(),
            Format::Simple | Format::Table => {
                let is_open = output(format!("lease {id:016x} keepalived with TTL({ttl})\n").as_bytes())?;
                if !is_open {
                    return Ok(());
                }
            }
        }

        if once {
            return Ok(());
        }
        sleep(Duration::from_secs(ttl.unsigned_abs()) / 3).await;
    }
}
