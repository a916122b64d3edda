// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! The structures of `almanac_engine.h`, field by field. What they mean stands there.

use std::ffi::c_void;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngBytes {
    pub p: *const u8,
    pub n: usize,
}

impl EngBytes {
    pub fn of(bytes: &[u8]) -> Self {
        EngBytes { p: bytes.as_ptr(), n: bytes.len() }
    }

    /// # Safety
    /// `p` points at `n` bytes that live and stay unchanged during the call that got this.
    pub unsafe fn get<'a>(&self) -> Result<&'a [u8], Code> {
        slice(self.p, self.n)
    }
}

/// A C array as a slice. INVALID for a null pointer with a length, and for a length that no array has.
///
/// # Safety
/// `p` is null or points at `n` values that live during the call.
pub unsafe fn slice<'a, T>(p: *const T, n: usize) -> Result<&'a [T], Code> {
    if n == 0 {
        return Ok(&[]);
    }
    if p.is_null() || n > isize::MAX as usize / std::mem::size_of::<T>() {
        return Err(Code::Invalid);
    }
    Ok(std::slice::from_raw_parts(p, n))
}

/// Where a result goes.
///
/// # Safety
/// `p` is null or points at room for a T.
pub unsafe fn out<T>(p: *mut T) -> Result<std::ptr::NonNull<T>, Code> {
    std::ptr::NonNull::new(p).ok_or(Code::Invalid)
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngIds {
    pub p: *const u64,
    pub n: usize,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngEntry {
    pub index: u64,
    pub term: u64,
    pub ty: u32,
    pub pad: u32,
    pub data: EngBytes,
    pub context: EngBytes,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EngHardState {
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngConf {
    pub voters: EngIds,
    pub learners: EngIds,
    pub voters_outgoing: EngIds,
    pub learners_next: EngIds,
    pub auto_leave: u8,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngSnapshot {
    pub index: u64,
    pub term: u64,
    pub conf: EngConf,
    pub data: EngBytes,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngMsg {
    pub to: u64,
    pub ty: u32,
    pub is_snapshot: u32,
    pub snapshot_index: u64,
    pub bytes: EngBytes,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngRead {
    pub index: u64,
    pub context: EngBytes,
}

#[repr(C)]
pub struct EngReady {
    pub handle: *mut c_void,
    pub number: u64,
    pub must_sync: u8,
    pub has_hard_state: u8,
    pub has_snapshot: u8,
    pub has_soft: u8,
    pub role: u32,
    pub leader: u64,
    pub hard_state: EngHardState,
    pub snapshot: EngSnapshot,
    pub entries: *const EngEntry,
    pub n_entries: usize,
    pub committed: *const EngEntry,
    pub n_committed: usize,
    pub now: *const EngMsg,
    pub n_now: usize,
    pub after: *const EngMsg,
    pub n_after: usize,
    pub reads: *const EngRead,
    pub n_reads: usize,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EngStatus {
    pub id: u64,
    pub term: u64,
    pub vote: u64,
    pub leader: u64,
    pub commit: u64,
    pub applied: u64,
    pub persisted: u64,
    pub first_index: u64,
    pub last_index: u64,
    pub transferee: u64,
    pub pending_conf_index: u64,
    pub uncommitted_bytes: u64,
    pub snapshot_wanted_by: u64,
    pub role: u32,
    pub committed_in_term: u8,
    pub promotable: u8,
    pub quiet_ticks: u16,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EngPeer {
    pub id: u64,
    pub matched: u64,
    pub next: u64,
    pub pending_snapshot: u64,
    pub state: u8,
    pub paused: u8,
    pub recent_active: u8,
    pub learner: u8,
    pub pad: u32,
}

pub type LogFn = extern "C" fn(*mut c_void, u32, *const u8, usize);

#[repr(C)]
pub struct EngConfig {
    pub id: u64,
    pub applied: u64,
    pub seed: u64,
    pub election_tick: u32,
    pub heartbeat_tick: u32,
    pub election_lo: u32,
    pub election_hi: u32,
    pub max_size_per_msg: u64,
    pub max_committed_size_per_ready: u64,
    pub max_uncommitted_size: u64,
    pub max_inflight_msgs: u32,
    pub pre_vote: u8,
    pub check_quorum: u8,
    pub batch_append: u8,
    pub skip_bcast_commit: u8,
    pub priority: i64,
    pub log_level: u32,
    #[cfg(feature = "guard-switches")]
    pub guards_off: u32,
    pub log: Option<LogFn>,
    pub log_ctx: *mut c_void,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct EngChange {
    pub node: u64,
    pub kind: u32,
    pub pad: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct EngPeek {
    pub term: u64,
    pub from: u64,
    pub to: u64,
    pub snapshot_index: u64,
    pub snapshot_term: u64,
    pub ty: u32,
    pub is_snapshot: u32,
}

/// What a call can answer besides OK.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub enum Code {
    NotLeader = -1,
    Dropped = -2,
    BadMessage = -3,
    UnknownPeer = -4,
    LogLost = -5,
    BadConf = -6,
    Range = -7,
    NotReady = -8,
    Other = -9,
    Invalid = -10,
}

pub const OK: i32 = 0;

impl From<raft::Error> for Code {
    fn from(error: raft::Error) -> Self {
        match error {
            raft::Error::ProposalDropped => Code::Dropped,
            raft::Error::StepLocalMsg => Code::BadMessage,
            raft::Error::StepPeerNotFound => Code::UnknownPeer,
            raft::Error::ConfChangeError(_) => Code::BadConf,
            _ => Code::Other,
        }
    }
}

/// Runs the body of a call, and turns what it answers into a number.
pub fn code_of(body: impl FnOnce() -> Result<(), Code>) -> i32 {
    match body() {
        Ok(()) => OK,
        Err(code) => code as i32,
    }
}
