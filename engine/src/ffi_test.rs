// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! What the test build has on top (`almanac_engine_test.h`): messages that no correct peer builds.

use crate::ctypes::{code_of, Code};
use crate::engine::Engine;
use protobuf::ProtobufEnum as _;
use raft::eraftpb::{Message, MessageType};

/// # Safety
/// As for every function of `ffi`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_test_step_raw(
    e: *mut Engine,
    kind: u32,
    from: u64,
    to: u64,
    term: u64,
    index: u64,
    log_term: u64,
    commit: u64,
) -> i32 {
    code_of(|| {
        let engine = e.as_mut().ok_or(Code::Invalid)?;
        let mut message = Message::default();
        message.msg_type = MessageType::from_i32(kind as i32).ok_or(Code::Invalid)?;
        message.from = from;
        message.to = to;
        message.term = term;
        message.index = index;
        message.log_term = log_term;
        message.commit = commit;
        engine.step_message(message)
    })
}
