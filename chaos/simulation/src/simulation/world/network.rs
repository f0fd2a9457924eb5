//! What a script does to the network between the members.

use super::World;
use crate::network::Address;
use crate::simulation::HOSTS;
use std::time::Duration;

impl World {
    /// Drops all messages between two members. Their calls to each other time out.
    pub fn cut(&mut self, one: Address, other: Address) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Drops all messages from one member to another: its requests, and also its responses.
    pub fn cut_one_way(&mut self, from: Address, to: Address) {
        self.simulation.net.cut(from, to);
    }

    /// [Cuts](Self::cut) a member off from all others.
    pub fn isolate(&mut self, member: Address) {
        for other in (0..HOSTS).filter(|other| *other != member) {
            self.cut(member, other);
        }
    }

    /// Makes the new calls of one member to another fail at once, as a firewall does. It still responds to the calls of
    /// that member.
    pub fn refuse_calls(&mut self, from: Address, to: Address) {
        self.simulation.net.refuse_calls(from, to);
    }

    /// Ends all cuts and refusals. A call whose message was dropped still has to time out.
    pub fn heal(&mut self) {
        self.simulation.net.heal();
    }

    /// Makes each further message take half of this time.
    pub fn set_round_trip(&mut self, time: Duration) {
        self.simulation.net.set_distance(time.as_micros() as u64 / 2);
    }
}
