//! `alarm`: lists, raises and disarms alarms, which make members reject writes.

use super::cluster::Cluster;
use super::print::{Fields, Format, Header, Table, json, outln};
use pintle_command::failure::Failure;
use pintle_wire::etcdserverpb::alarm_request::AlarmAction;
use pintle_wire::etcdserverpb::{AlarmMember, AlarmRequest, AlarmType};
use serde::Serialize;

/// Alarms, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
struct Alarms {
    header: Header,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    alarms: Vec<AlarmBody>,
}

#[derive(Debug, Serialize)]
struct AlarmBody {
    #[serde(rename = "memberID")]
    member_id: u64,
    alarm: i32,
}

/// Prints the active alarms.
pub(super) async fn list(cluster: &Cluster, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let raised =
        connection.call(async |member| member.maintenance.alarm(AlarmRequest::default()).await).await?;
    print(Header::of(raised.header.as_ref()), raised.alarms, format);
    Ok(())
}

/// Disarms all alarms, and prints the disarmed ones.
pub(super) async fn disarm(cluster: &Cluster, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let raised =
        connection.call(async |member| member.maintenance.alarm(AlarmRequest::default()).await).await?;

    // Same as etcdctl: one request per active alarm.
    let mut header = Header::of(raised.header.as_ref());
    let mut disarmed = Vec::new();
    for AlarmMember { member_id, alarm } in raised.alarms {
        let request = AlarmRequest { action: AlarmAction::Deactivate.into(), member_id, alarm };
        let response = connection.call(async |member| member.maintenance.alarm(request).await).await?;
        header = Header::of(response.header.as_ref());
        disarmed.extend(response.alarms);
    }

    print(header, disarmed, format);
    Ok(())
}

/// Raises CORRUPT for the member that is asked. etcd applies it from its log, so all members stop at the same revision.
pub(super) async fn freeze(cluster: &Cluster, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let listed =
        connection.call(async |member| member.maintenance.alarm(AlarmRequest::default()).await).await?;

    let member_id = listed.header.map_or(0, |header| header.member_id);
    let request =
        AlarmRequest { action: AlarmAction::Activate.into(), member_id, alarm: AlarmType::Corrupt.into() };
    let raised = connection.call(async |member| member.maintenance.alarm(request).await).await?;
    print(Header::of(raised.header.as_ref()), raised.alarms, format);
    Ok(())
}

fn print(header: Header, alarms: Vec<AlarmMember>, format: Format) {
    match format {
        Format::Json => {
            let alarms =
                alarms.into_iter().map(|AlarmMember { member_id, alarm }| AlarmBody { member_id, alarm });
            json(&Alarms { header, alarms: alarms.collect() });
        }
        Format::Fields => {
            let add = |fields: Fields, alarm: &AlarmMember| {
                fields.value("MemberID", alarm.member_id).value("AlarmType", name(alarm.alarm)).end()
            };
            alarms.iter().fold(Fields::of(header), add).print();
        }
        Format::Table => {
            let mut table = Table::new(&["member ID", "alarm"]);
            for alarm in &alarms {
                table.row(vec![format!("{:x}", alarm.member_id), name(alarm.alarm)]);
            }
            table.print(format);
        }
        Format::Simple => {
            for alarm in &alarms {
                outln!("memberID:{} alarm:{} ", alarm.member_id, name(alarm.alarm));
            }
        }
    }
}

/// Name of an alarm type.
pub(super) fn name(alarm: i32) -> String {
    AlarmType::try_from(alarm).map_or_else(|_| alarm.to_string(), |kind| kind.as_str_name().to_owned())
}
