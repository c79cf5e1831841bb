//! Graceful departure from the cluster: the others need no failure detection, and the node waits until they have
//! agreed.

use alloc::string::String;

use super::{Effect, Integration, Peer, Stage, effect::Out};
use crate::types::{NodeName, Now};

impl Integration {
    /// Starts to leave the cluster gracefully, so that the others need no failure detection.
    pub fn on_leave(&mut self, now: Now, out: Out<'_>) {
        if self.leaving {
            return;
        }
        self.leaving = true;
        self.stage = Stage::Idle;
        self.leave_view(None, String::from("this node is leaving the cluster"), out);
        out.push(Effect::ArmLeave { at: now.at + self.settings.leave_timeout });
        self.arm_batch(now, out);
    }

    /// Departs without confirmation, because the others did not agree in time.
    pub fn on_leave_timeout(&mut self, out: Out<'_>) {
        if self.leaving {
            self.depart(false, out);
        }
    }

    /// Departs if no linked node has to agree any more: there is none, or all of them are leaving too.
    pub(super) fn check_departure(&mut self, out: Out<'_>) {
        let must_agree =
            |(name, peer): (&NodeName, &Peer)| peer.up && self.reports.get(name).is_none_or(|report| !report.leaving);
        if !self.peers.iter().any(must_agree) {
            self.depart(true, out);
        }
    }

    pub(super) fn depart(&mut self, confirmed: bool, out: Out<'_>) {
        if self.leaving && !self.departed {
            self.departed = true;
            out.push(Effect::Departed { confirmed });
        }
    }
}
