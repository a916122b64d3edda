// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! Looking at an engine.

use crate::ctypes::{EngPeer, EngStatus};
use crate::engine::Engine;
use crate::ready::role_number;
use raft::eraftpb::ConfState;
use raft::{Progress, ProgressState};

fn state_number(state: ProgressState) -> u8 {
    match state {
        ProgressState::Probe => 0,
        ProgressState::Replicate => 1,
        ProgressState::Snapshot => 2,
    }
}

impl Engine {
    /// Sorted lists.
    pub fn conf(&self) -> &ConfState {
        &self.conf
    }

    pub fn status(&self) -> EngStatus {
        let raft = &self.node.raft;
        let log = &raft.raft_log;
        EngStatus {
            id: raft.id,
            term: raft.term,
            vote: raft.vote,
            leader: raft.leader_id,
            commit: log.committed,
            applied: log.applied,
            persisted: log.persisted,
            first_index: log.first_index(),
            last_index: log.last_index(),
            transferee: raft.lead_transferee.unwrap_or(0),
            pending_conf_index: raft.pending_conf_index,
            uncommitted_bytes: raft.uncommitted_size() as u64,
            // What a peer wanted of an earlier leadership is the next leader's business.
            snapshot_wanted_by: if self.is_leader() { log.store.wanted_by() } else { 0 },
            role: role_number(raft.state),
            committed_in_term: raft.commit_to_current_term() as u8,
            promotable: raft.promotable() as u8,
            quiet_ticks: self.quiet_ticks(),
        }
    }

    /// The ticks before the next one with which the core acts: a leader sends heartbeats or looks for its quorum,
    /// everybody else begins an election.
    fn quiet_ticks(&self) -> u16 {
        if self.succession.is_some() {
            return 0;
        }
        let raft = &self.node.raft;
        let until_it_acts = if self.is_leader() {
            let heartbeat = raft.heartbeat_timeout().saturating_sub(raft.heartbeat_elapsed());
            heartbeat.min(raft.election_timeout().saturating_sub(raft.election_elapsed))
        } else {
            raft.randomized_election_timeout().saturating_sub(raft.election_elapsed)
        };
        u16::try_from(until_it_acts.saturating_sub(1)).unwrap_or(u16::MAX)
    }

    /// Sorted by id.
    pub fn peers(&mut self) -> &[EngPeer] {
        let progress = self.node.raft.prs();
        let learners = progress.conf().learners();
        let view = |(id, p): (&u64, &Progress)| EngPeer {
            id: *id,
            matched: p.matched,
            next: p.next_idx,
            pending_snapshot: p.pending_snapshot,
            state: state_number(p.state),
            paused: p.is_paused() as u8,
            recent_active: p.recent_active as u8,
            learner: learners.contains(id) as u8,
            pad: 0,
        };
        self.peers.clear();
        self.peers.extend(progress.iter().map(view));
        self.peers.sort_unstable_by_key(|p| p.id);
        &self.peers
    }
}
