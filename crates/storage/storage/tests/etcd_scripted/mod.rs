//! Runs the etcd client against scripted members, to test retries, broken streams and slow readers.

mod call_stream;
mod calls;
mod failover;
mod fake;
mod keep_alive;
mod large_ranges;
mod leader;
mod lost_streams;
mod slow_readers;
mod watches;
