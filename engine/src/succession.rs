// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! The early election after a follower has learned that its leader's process is gone.
//!
//! The follower forgets the leader, so it grants pre-votes, and asks for them itself for a few ticks. Its term, its vote
//! and its election timer stay as they are. Voters that still have a leader ignore it, so wrong evidence on a minority
//! deposes no leader.

use crate::storage::Suffix;
use raft::eraftpb::{Message, MessageType};
use raft::{Raft, INVALID_ID};
use std::cmp::Reverse;

/// Between the first attempts of two voters. Members' ticks are not in phase, so one tick would not separate them.
const STAGGER_TICKS: u32 = 2;
/// One pre-vote for each tick. The other voters may get their evidence later, and ignore requests until then.
const ATTEMPTS: u32 = 8;
/// How long a better candidate gets to finish its election.
const YIELD_TICKS: u32 = 4;

pub struct Succession {
    term: u64,
    /// Ticks until the next attempt.
    wait: u32,
    attempts_left: u32,
}

/// Makes this member a follower without a leader.
fn stand_by(raft: &mut Raft<Suffix>) {
    let (term, elapsed, timeout) = (raft.term, raft.election_elapsed, raft.randomized_election_timeout());
    raft.become_follower(term, INVALID_ID);
    raft.election_elapsed = elapsed;
    raft.set_randomized_election_timeout(timeout);
}

impl Succession {
    /// Forgets the leader of the follower `raft`. The remaining `voters` take turns in the order of their ids.
    pub fn begin(raft: &mut Raft<Suffix>, voters: &[u64], delay: u32) -> Self {
        let rank = voters.iter().filter(|id| **id != raft.leader_id && **id < raft.id).count() as u32;
        stand_by(raft);
        Succession { term: raft.term, wait: delay.saturating_add(rank * STAGGER_TICKS), attempts_left: ATTEMPTS }
    }

    pub fn is_over(&self, raft: &Raft<Suffix>) -> bool {
        self.attempts_left == 0 || raft.term != self.term || raft.leader_id != INVALID_ID
    }

    pub fn tick(&mut self) {
        self.wait = self.wait.saturating_sub(1);
    }

    /// Whether to ask for pre-votes now.
    pub fn take_attempt(&mut self) -> bool {
        let is_due = self.wait == 0 && self.attempts_left > 0;
        self.attempts_left -= u32::from(is_due);
        is_due
    }

    /// Two members whose pre-votes cross would both become candidates, and the split vote would cost an election
    /// timeout. So the one with the older log, or else with the higher id, withdraws.
    pub fn yield_to_better(&mut self, message: &Message, raft: &mut Raft<Suffix>) {
        if message.get_msg_type() != MessageType::MsgRequestPreVote || message.term <= raft.term {
            return;
        }
        let own = (raft.raft_log.last_term(), raft.raft_log.last_index(), Reverse(raft.id));
        if (message.log_term, message.index, Reverse(message.from)) > own {
            stand_by(raft);
            self.wait = self.wait.max(YIELD_TICKS);
        }
    }
}
