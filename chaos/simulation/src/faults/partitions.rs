//! Partitions between members, and between a member and the clients.

use super::{LONG_RARITY, Undo};
use crate::network::{Address, CLIENTS};
use crate::simulation::{HOSTS, SECOND, Simulation};

impl Simulation {
    /// Cuts a member off from the others, in one or both directions. Another member may be on its side.
    pub(super) fn cut(&mut self, victim: Address) {
        self.schedule_end(3 * SECOND, LONG_RARITY, Undo::Cut);

        let mut others: Vec<Address> = (0..HOSTS).filter(|address| *address != victim).collect();
        let mut side = vec![victim];
        if self.random.one_in(3) {
            side.extend(self.random.pick(&others));
            others.retain(|other| !side.contains(other));
        }

        let direction = self.random.below(4);
        let cuts_outgoing = direction != 0;
        let cuts_incoming = direction != 1;
        self.net
            .note(format_args!("{side:?} is cut off, outgoing: {cuts_outgoing}, incoming: {cuts_incoming}"));

        for inside in &side {
            for outside in &others {
                if cuts_outgoing {
                    self.net.cut(*inside, *outside);
                }
                if cuts_incoming {
                    self.net.cut(*outside, *inside);
                }
            }
        }
        self.active.isolated.push(side);
    }

    /// Drops the responses of a member to clients, so that they are lost after the commit.
    pub(super) fn mute(&mut self, victim: Address) {
        self.net.cut(victim, CLIENTS);
        self.active.muted.push(victim);
        self.undo_within(SECOND, Undo::Cut);
    }

    /// Ends all partitions.
    pub(super) fn heal_network(&mut self) {
        self.net.heal();
        self.active.isolated.clear();
        self.active.muted.clear();
        self.active.network_healed_at = Some(self.net.now());
    }
}
