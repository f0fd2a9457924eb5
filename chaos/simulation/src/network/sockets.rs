//! All open connections, and their faults. These are independent of the faults between members.

use super::socket::{Direction, End, SharedDirection, Socket};
use super::{Address, Network};
use crate::random::Random;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// Maximum normal latency, in microseconds.
const LATENCY: u64 = 1500;
/// One out of this many segments takes as long as a retransmission.
const LATE: u64 = 300;
/// Maximum latency of a late segment, or of any on a slow link, in microseconds.
const HIGH_LATENCY: u64 = 200_000;

/// For pairs of sender and receiver, the time at which a fault ends.
type LinkFaults = BTreeMap<(Address, Address), u64>;

/// Handle to the connections of a network. All times are those of the network.
#[derive(Clone, Debug)]
pub(crate) struct Sockets {
    net: Network,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    random: Random,
    connections: Vec<Connection>,
    partitions: LinkFaults,
    slow_links: LinkFaults,
}

#[derive(Debug)]
struct Connection {
    client: Address,
    server: Address,
    requests: SharedDirection,
    responses: SharedDirection,
}

/// Both ends of a new connection.
#[derive(Debug)]
pub(crate) struct SocketPair {
    pub(crate) client: Socket,
    pub(crate) server: Socket,
}

impl Sockets {
    pub(crate) fn new(net: Network, random: Random) -> Sockets {
        let state = State {
            random,
            connections: Vec::new(),
            partitions: BTreeMap::new(),
            slow_links: BTreeMap::new(),
        };
        Sockets { net, state: Arc::new(Mutex::new(state)) }
    }

    pub(crate) fn open(&self, client: Address, server: Address) -> SocketPair {
        self.net.note(format_args!("{client} connects to {server}"));
        let requests = Direction::new(client, server);
        let responses = Direction::new(server, client);
        let pair = SocketPair {
            client: Socket { incoming: Arc::clone(&responses), outgoing: Arc::clone(&requests) },
            server: Socket { incoming: Arc::clone(&requests), outgoing: Arc::clone(&responses) },
        };

        self.state.lock().connections.push(Connection { client, server, requests, responses });
        pair
    }

    /// Sends what was written, and delivers what is due. Returns the addresses at which something has arrived.
    pub(crate) fn deliver(&self) -> Vec<Address> {
        let now = self.net.now();
        let State { random, connections, partitions, slow_links } = &mut *self.state.lock();

        let mut receivers = Vec::new();
        for connection in connections.iter() {
            for direction in [&connection.requests, &connection.responses] {
                let mut direction = direction.lock();
                if direction.is_idle() {
                    continue;
                }

                let link = (direction.from, direction.to);
                let applies = |faults: &LinkFaults| faults.get(&link).is_some_and(|until| now < *until);

                direction.send(|| {
                    let is_slow = applies(slow_links) || random.one_in(LATE);
                    now + random.below(if is_slow { HIGH_LATENCY } else { LATENCY })
                });
                let is_held = applies(partitions) || now < direction.held_until;
                if !is_held && direction.deliver(&self.net, now) {
                    receivers.push(direction.to);
                }
            }
        }

        if !receivers.is_empty() {
            connections
                .retain(|open| !(open.requests.lock().has_ended() && open.responses.lock().has_ended()));
        }
        receivers
    }

    /// Holds everything from `from` to `to`, also on new connections. It arrives afterwards, as with TCP.
    pub(crate) fn partition(&self, from: Address, to: Address, until: u64) {
        self.state.lock().partitions.insert((from, to), until);
    }

    pub(crate) fn slow_down(&self, from: Address, to: Address, until: u64) {
        self.state.lock().slow_links.insert((from, to), until);
    }

    /// Resets the connections from `client` to `servers`. Responses on their way are lost; requests still
    /// arrive.
    pub(crate) fn reset(&self, client: Address, servers: Range<Address>) {
        for connection in self.state.lock().between(client, servers) {
            connection.responses.lock().reset();
            connection.requests.lock().close(End::Reset);
        }
    }

    /// Holds the requests on the open connections from `client` to `servers`. New connections work.
    pub(crate) fn hold_requests(&self, client: Address, servers: Range<Address>, until: u64) {
        for connection in self.state.lock().between(client, servers) {
            connection.requests.lock().held_until = until;
        }
    }

    /// The same for the responses.
    pub(crate) fn hold_responses(&self, client: Address, servers: Range<Address>, until: u64) {
        for connection in self.state.lock().between(client, servers) {
            connection.responses.lock().held_until = until;
        }
    }

    /// Removes all faults.
    pub(crate) fn heal(&self) {
        let mut state = self.state.lock();
        state.partitions.clear();
        state.slow_links.clear();
        for connection in &state.connections {
            connection.requests.lock().held_until = 0;
            connection.responses.lock().held_until = 0;
        }
    }
}

impl State {
    fn between(&self, client: Address, servers: Range<Address>) -> impl Iterator<Item = &Connection> {
        self.connections.iter().filter(move |open| open.client == client && servers.contains(&open.server))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::Trace;
    use futures_util::FutureExt;
    use std::io::ErrorKind;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    fn sockets() -> Sockets {
        Sockets::new(Network::new(Random::new(1), Trace::new(false)), Random::new(2))
    }

    fn pass_a_second(sockets: &Sockets) {
        for _ in 0..1000 {
            sockets.net.advance(1000);
            sockets.deliver();
        }
    }

    fn write(socket: &mut Socket, text: &str) {
        socket.write_all(text.as_bytes()).now_or_never().unwrap().unwrap();
    }

    /// What has arrived, and the error after it.
    fn read(socket: &mut Socket) -> (String, Option<ErrorKind>) {
        let mut data = Vec::new();
        let end = socket.read_to_end(&mut data).now_or_never();
        (String::from_utf8(data).unwrap(), end.and_then(Result::err).map(|error| error.kind()))
    }

    #[test]
    fn partition_delays_bytes_and_keeps_their_order() {
        let sockets = sockets();
        let mut pair = sockets.open(1, 2);
        sockets.slow_down(1, 2, u64::MAX);
        sockets.partition(1, 2, 1_500_000);
        for text in ["a", "b", "c", "d"] {
            write(&mut pair.client, text);
            sockets.deliver();
        }

        pass_a_second(&sockets);
        assert_eq!(read(&mut pair.server), (String::new(), None));
        pass_a_second(&sockets);
        assert_eq!(read(&mut pair.server), ("abcd".to_owned(), None));
    }

    #[test]
    fn reset_loses_the_response_and_not_the_request() {
        let sockets = sockets();
        let mut pair = sockets.open(1, 2);
        write(&mut pair.client, "request");
        write(&mut pair.server, "response");
        sockets.reset(1, 2..3);
        pass_a_second(&sockets);

        assert_eq!(read(&mut pair.client), (String::new(), Some(ErrorKind::ConnectionReset)));
        assert_eq!(read(&mut pair.server), ("request".to_owned(), Some(ErrorKind::ConnectionReset)));
        assert!(sockets.state.lock().connections.is_empty());
    }
}
