//! Benchmarks of reads and writes.

use crate::cluster::Cluster;
use crate::content::{PREFIX, key, prefix_end, value};
use crate::failure::Failure;
use crate::load::{Client, Measured, measure};
use bytes::Bytes;
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{Compare, PutRequest, RangeRequest, RequestOp, TxnRequest};
use rand::Rng;
use std::time::Duration;
use tonic::transport::Channel;

/// Number of existing objects in benchmarks of single keys.
const OBJECTS: u64 = 10_000;
/// Number of objects in a list.
const LISTED: u64 = 5_000;
/// Number of objects per transaction when many are created.
pub(super) const FILL_OPS: u64 = 100;

type Kv = KvClient<Channel>;

/// The request that each client repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// Writes a random object.
    Put,
    /// Updates the client's own object on the condition that its revision is unchanged, as Kubernetes does.
    Txn,
    /// Reads a random object.
    Get,
    /// The same in a transaction.
    ReadTxn,
    /// Lists all objects.
    List,
}

struct Worker {
    kv: Kv,
    operation: Operation,
    value: Bytes,
    /// The object that only this client updates.
    key: Bytes,
    /// Its last revision.
    revision: i64,
}

/// Creates the objects that the operation needs, and measures it.
pub(super) async fn run(
    cluster: &Cluster,
    operation: Operation,
    clients: usize,
    connections: usize,
    time: Duration,
) -> Result<Measured, Failure> {
    let channels = cluster.connect(connections).await?;
    let objects = match operation {
        Operation::Put => 0,
        Operation::Txn => clients as u64,
        Operation::Get | Operation::ReadTxn => OBJECTS,
        Operation::List => LISTED,
    };
    fill(&KvClient::new(channels[0].clone()), 0..objects).await?;

    let mut workers = Vec::new();
    for (number, channel) in (0..clients as u64).zip(channels.iter().cycle()) {
        let kv = KvClient::new(channel.clone()).max_decoding_message_size(64 << 20);
        let mut worker = Worker { kv, operation, value: value(), key: key(number), revision: 0 };
        if operation == Operation::Txn {
            let found = worker.kv.range(get(key(number))).await?.into_inner().kvs;
            worker.revision = found.first().map_or(0, |found| found.mod_revision);
        }
        workers.push(worker);
    }

    measure(cluster, workers, time).await
}

/// Creates many objects.
pub(super) async fn fill(kv: &Kv, numbers: std::ops::Range<u64>) -> Result<(), Failure> {
    for from in numbers.clone().step_by(FILL_OPS as usize) {
        let success = (from..numbers.end.min(from + FILL_OPS)).map(|number| put_op(key(number), value()));
        let request = TxnRequest { success: success.collect(), ..TxnRequest::default() };
        kv.clone().txn(request).await?;
    }
    Ok(())
}

/// Writes one object, and returns the revision of the write.
pub(super) async fn put(mut kv: Kv, key: Bytes, value: Bytes) -> Result<i64, Failure> {
    let response = kv.put(PutRequest { key, value, ..PutRequest::default() }).await?;
    Ok(response.into_inner().header.map_or(0, |header| header.revision))
}

impl Client for Worker {
    async fn call(&mut self) -> Result<(), Failure> {
        match self.operation {
            Operation::Put => {
                let put =
                    PutRequest { key: random_key(), value: self.value.clone(), ..PutRequest::default() };
                self.kv.put(put).await?;
                Ok(())
            }
            Operation::Txn => self.update().await,
            Operation::Get => expect(self.kv.range(get(random_key())).await?.into_inner().kvs.len(), 1),
            Operation::ReadTxn => {
                let txn = TxnRequest { success: vec![get_op(random_key())], ..TxnRequest::default() };
                expect(self.kv.txn(txn).await?.into_inner().responses.len(), 1)
            }
            Operation::List => {
                let range = RangeRequest { range_end: prefix_end(), ..get(PREFIX.into()) };
                expect(self.kv.range(range).await?.into_inner().kvs.len(), LISTED as usize)
            }
        }
    }
}

impl Worker {
    async fn update(&mut self) -> Result<(), Failure> {
        let request = TxnRequest {
            compare: vec![Compare {
                result: CompareResult::Equal.into(),
                target: CompareTarget::Mod.into(),
                key: self.key.clone(),
                target_union: Some(TargetUnion::ModRevision(self.revision)),
                ..Compare::default()
            }],
            success: vec![put_op(self.key.clone(), self.value.clone())],
            failure: vec![get_op(self.key.clone())],
        };

        let response = self.kv.txn(request).await?.into_inner();
        if !response.succeeded {
            return Err(Failure::Server("an object was changed by another client".to_owned()));
        }

        self.revision = response.header.map_or(0, |header| header.revision);
        Ok(())
    }
}

fn get(key: Bytes) -> RangeRequest {
    RangeRequest { key, ..RangeRequest::default() }
}

fn get_op(key: Bytes) -> RequestOp {
    RequestOp { request: Some(Request::RequestRange(get(key))) }
}

fn put_op(key: Bytes, value: Bytes) -> RequestOp {
    let put = PutRequest { key, value, ..PutRequest::default() };
    RequestOp { request: Some(Request::RequestPut(put)) }
}

fn random_key() -> Bytes {
    key(rand::rng().random_range(0..OBJECTS))
}

fn expect(count: usize, expected: usize) -> Result<(), Failure> {
    if count == expected {
        return Ok(());
    }
    Err(Failure::Server(format!("the response has {count} objects instead of {expected}")))
}
