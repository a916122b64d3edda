// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! The engine: the core, our election timeouts, and the guards around each input. Outputs are in `output`.

use crate::campaign;
use crate::change::{can_apply, change_from_c, change_from_entry};
use crate::conf::sorted;
use crate::ctypes::{Code, EngChange, EngPeer};
use crate::election::Timeouts;
use crate::frame;
use crate::guards::{Guard, Guards};
use crate::messages::{self, Verdict};
use crate::reads::ReadTags;
use crate::start::{Refusal, Start};
use crate::storage::Suffix;
use crate::succession::Succession;
use bytes::{Bytes, BytesMut};
use raft::eraftpb::{ConfState, Entry, EntryType, Message, MessageType};
use raft::{RawNode, SnapshotStatus, StateRole};

/// One batch of proposals travels as one message, whose length is a signed 32-bit number in the core's codec.
const BATCH_BYTES_MAX: usize = 1 << 30;

pub struct Engine {
    pub(crate) node: RawNode<Suffix>,
    pub(crate) guards: Guards,
    pub(crate) read_tags: ReadTags,
    /// The Ready that changed term or vote last; messages wait until it is durable (trap 1).
    pub(crate) hold_until: u64,
    pub(crate) persisted_number: u64,
    pub(crate) last_number: u64,
    /// Sorted; what `eng_conf` shows.
    pub(crate) conf: ConfState,
    /// What `eng_peers` gave last.
    pub(crate) peers: Vec<EngPeer>,
    pub(crate) succession: Option<Succession>,
    timeouts: Timeouts,
}

impl Engine {
    pub fn start(start: Start) -> Result<Self, Refusal> {
        start.check()?;
        let checks_target = start.guards.stands(Guard::SnapshotTarget);
        let hard_state = start.proved_hard_state();
        let conf = sorted(start.conf);
        let mut suffix = Suffix::new(start.snapshot, conf.clone(), checks_target);
        suffix.append(&start.entries);
        suffix.hard_state = hard_state;
        let node = RawNode::new(&start.config, suffix, &start.logger)
            .map_err(|error| Refusal { code: Code::Other, reason: error.to_string() })?;
        let mut engine = Engine {
            node,
            guards: start.guards,
            read_tags: ReadTags::new(start.config.id, start.seed),
            hold_until: 0,
            persisted_number: 0,
            last_number: 0,
            conf,
            peers: Vec::new(),
            succession: None,
            timeouts: Timeouts::new(start.seed, start.window),
        };
        engine.settle_timeout();
        Ok(engine)
    }

    /// After every call that can reset the core.
    pub(crate) fn settle_timeout(&mut self) {
        self.timeouts.apply(&mut self.node.raft);
        self.succession = self.succession.take().filter(|succession| !succession.is_over(&self.node.raft));
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.node.raft.state == raft::StateRole::Leader
    }

    fn check_leader(&self) -> Result<(), Code> {
        if self.is_leader() {
            Ok(())
        } else {
            Err(Code::NotLeader)
        }
    }

    pub fn tick(&mut self) {
        if self.is_leader() || campaign::may_campaign(&self.node.raft, self.guards) {
            self.node.tick();
            self.settle_timeout();
        }
        if let Some(succession) = &mut self.succession {
            succession.tick();
            self.campaign_if_due();
        }
    }

    /// Does nothing unless this member follows `peer`.
    pub fn report_gone(&mut self, peer: u64, delay_ticks: u32) {
        let raft = &mut self.node.raft;
        // Without pre-votes, a single member's campaign would raise the term.
        if raft.pre_vote && raft.state == StateRole::Follower && peer != 0 && raft.leader_id == peer {
            self.succession = Some(Succession::begin(raft, &self.conf.voters, delay_ticks));
            self.campaign_if_due();
        }
    }

    fn campaign_if_due(&mut self) {
        if self.succession.as_mut().is_some_and(Succession::take_attempt) {
            // A learner, or a member whose log is not durable yet, skips the attempt.
            let _ = self.campaign();
            self.settle_timeout();
        }
    }

    /// Only for voters: the core would ask for votes for a member that nobody knows, too, and panic if it won.
    pub fn campaign(&mut self) -> Result<(), Code> {
        let raft = &self.node.raft;
        let is_durable = campaign::is_durable(raft) || !self.guards.stands(Guard::CampaignDurable);
        if !raft.promotable() || !is_durable || !campaign::may_campaign(raft, self.guards) {
            return Err(Code::NotReady);
        }
        let result = self.node.campaign();
        self.settle_timeout();
        result.map_err(Code::from)
    }

    /// What skip_bcast_commit holds back: appends without entries, which carry the commit index. Nothing for whoever
    /// doesn't lead.
    pub fn tell_commit(&mut self) {
        if self.node.raft.state == raft::StateRole::Leader {
            self.node.raft.bcast_append();
        }
    }

    pub fn step(&mut self, bytes: &[u8]) -> Result<(), Code> {
        // The one copy: entries are slices of this buffer.
        self.step_message(frame::parse(&Bytes::copy_from_slice(bytes))?)
    }

    pub fn step_message(&mut self, message: Message) -> Result<(), Code> {
        match messages::check(&message, &self.node.raft, self.guards)? {
            Verdict::Skip => Ok(()),
            Verdict::Step => {
                if let Some(succession) = &mut self.succession {
                    succession.yield_to_better(&message, &mut self.node.raft);
                }
                let result = self.node.step(message);
                self.settle_timeout();
                result.map_err(Code::from)
            }
        }
    }

    /// Returns the index of the first entry, and the term.
    pub fn propose(&mut self, batch: &[&[u8]]) -> Result<(u64, u64), Code> {
        self.check_leader()?;
        let place = (self.node.raft.raft_log.last_index() + 1, self.node.raft.term);
        if batch.is_empty() {
            return Ok(place);
        }
        let bytes: usize = batch.iter().map(|b| b.len()).sum();
        if bytes > BATCH_BYTES_MAX {
            return Err(Code::Range);
        }
        // One allocation for the whole batch.
        let mut buffer = BytesMut::with_capacity(bytes);
        let mut entries = Vec::with_capacity(batch.len());
        for payload in batch {
            buffer.extend_from_slice(payload);
            let mut entry = Entry::default();
            entry.data = buffer.split().freeze();
            entries.push(entry);
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = self.node.raft.id;
        message.set_entries(entries.into());
        let result = self.node.raft.step(message);
        self.settle_timeout();
        result.map(|()| place).map_err(Code::from)
    }

    pub fn propose_conf(&mut self, changes: &[EngChange], transition: u32, context: &[u8]) -> Result<u64, Code> {
        self.check_leader()?;
        let change = change_from_c(changes, transition, context)?;
        if self.guards.stands(Guard::Pending) {
            if self.node.raft.has_pending_conf() {
                return Err(Code::NotReady);
            }
            if !can_apply(self.node.raft.prs(), &change) {
                return Err(Code::BadConf);
            }
        }
        let index = self.node.raft.raft_log.last_index() + 1;
        let result = self.node.propose_conf_change(vec![], change);
        self.settle_timeout();
        result.map(|()| index).map_err(Code::from)
    }

    pub fn apply_conf(&mut self, entry_type: EntryType, data: &[u8]) -> Result<(), Code> {
        let change = match change_from_entry(entry_type, data) {
            Err(code) if self.guards.stands(Guard::BadConf) => return Err(code),
            change => change.expect("a committed change is one: trap 11's guard is off"),
        };
        let result = match self.node.apply_conf_change(&change) {
            Err(error) if self.guards.stands(Guard::BadConf) => Err(Code::from(error)),
            applied => {
                let conf = applied.expect("a committed change can be applied: trap 11's guard is off");
                self.conf = sorted(conf.clone());
                self.node.mut_store().conf = conf;
                Ok(())
            }
        };
        self.step_down_when_removed();
        self.settle_timeout();
        result
    }

    /// Trap 3. A leader that is no voter any more leads no more.
    fn step_down_when_removed(&mut self) {
        let raft = &mut self.node.raft;
        if self.guards.stands(Guard::StepDownWhenRemoved) && raft.state == StateRole::Leader && !raft.promotable() {
            let term = raft.term;
            raft.become_follower(term, 0);
        }
    }

    pub fn read_index(&mut self, context: &[u8]) -> Result<(), Code> {
        self.check_leader()?;
        if self.guards.stands(Guard::Pending) && !self.node.raft.commit_to_current_term() {
            return Err(Code::NotReady);
        }
        let tagged = if self.guards.stands(Guard::ReadContexts) {
            if self.is_read_waiting(context) {
                return Err(Code::Range);
            }
            self.read_tags.tag(context)
        } else {
            context.to_vec()
        };
        self.node.read_index(tagged);
        self.settle_timeout();
        Ok(())
    }

    /// A second read under the same context would be answered by the first one's proof.
    fn is_read_waiting(&self, context: &[u8]) -> bool {
        let raft = &self.node.raft;
        let is_it = |tagged: &Vec<u8>| self.read_tags.untagged(tagged) == context;
        raft.read_only.read_index_queue.iter().any(is_it) || raft.read_states.iter().any(|r| is_it(&r.request_ctx))
    }

    pub fn transfer(&mut self, to: u64) -> Result<(), Code> {
        self.check_leader()?;
        let raft = &self.node.raft;
        let is_other_voter = to != raft.id && raft.prs().conf().voters().contains(to);
        if !is_other_voter {
            return Err(Code::UnknownPeer);
        }
        self.node.transfer_leader(to);
        self.settle_timeout();
        Ok(())
    }

    pub fn report_unreachable(&mut self, id: u64) {
        self.node.report_unreachable(id);
        self.settle_timeout();
    }

    pub fn report_snapshot(&mut self, id: u64, ok: bool) {
        let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.node.report_snapshot(id, status);
        self.settle_timeout();
    }
}
