// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! The C surface. Each function checks its pointers, turns them into references and calls `engine`; the contract is in
//! `almanac_engine.h`.
//!
//! # Safety
//! Of all functions: an engine is null, or came from `eng_create`, was not freed, and no other call on it is under way;
//! pointers are null, or point at as many values as their length says (one, where there is none), which live during the
//! call; what a result is written to is room for it, initialized or not. The header asks exactly this of its callers.
//! Null, where it makes no sense, is INVALID and changes nothing.
#![allow(clippy::missing_safety_doc)] // It is said once, above.

use crate::convert::{entry_type_from, snapshot_from, start_from};
use crate::ctypes::*;
use crate::engine::Engine;
use crate::frame::Claims;
use crate::ready::Held;
use crate::start::Refusal;
use std::ffi::c_void;

// ---------------------------------------------------------------- From C

unsafe fn engine<'a>(e: *mut Engine) -> Result<&'a mut Engine, Code> {
    e.as_mut().ok_or(Code::Invalid)
}

unsafe fn create(
    config: *const EngConfig,
    hard_state: *const EngHardState,
    snapshot: *const EngSnapshot,
    entries: *const EngEntry,
    n: usize,
) -> Result<Engine, Code> {
    let config = config.as_ref().ok_or(Code::Invalid)?;
    let hard_state = hard_state.as_ref().ok_or(Code::Invalid)?;
    let snapshot = snapshot.as_ref().ok_or(Code::Invalid)?;
    let start = start_from(config, hard_state, snapshot, slice(entries, n)?)?;
    let logger = start.logger.clone();
    Engine::start(start).map_err(|Refusal { code, reason }| {
        slog::error!(logger, "not started: {}", reason);
        code
    })
}

// ---------------------------------------------------------------- Life

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_create(
    config: *const EngConfig,
    hard_state: *const EngHardState,
    snapshot: *const EngSnapshot,
    entries: *const EngEntry,
    n: usize,
    rc: *mut i32,
) -> *mut Engine {
    let (code, engine) = match create(config, hard_state, snapshot, entries, n) {
        Ok(engine) => (OK, Box::into_raw(Box::new(engine))),
        Err(code) => (code as i32, std::ptr::null_mut()),
    };
    if let Ok(rc) = out(rc) {
        rc.write(code);
    }
    engine
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_free(e: *mut Engine) {
    if !e.is_null() {
        drop(Box::from_raw(e));
    }
}

// ---------------------------------------------------------------- Input

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_tick(e: *mut Engine) {
    if let Some(engine) = e.as_mut() {
        engine.tick();
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_step(e: *mut Engine, message: EngBytes) -> i32 {
    code_of(|| engine(e)?.step(message.get()?))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_tell_commit(e: *mut Engine) {
    if let Some(engine) = e.as_mut() {
        engine.tell_commit();
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_campaign(e: *mut Engine) -> i32 {
    code_of(|| engine(e)?.campaign())
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_propose(
    e: *mut Engine,
    batch: *const EngBytes,
    n: usize,
    first_index: *mut u64,
    term: *mut u64,
) -> i32 {
    code_of(|| {
        let (first_index, term) = (out(first_index)?, out(term)?);
        let payloads = slice(batch, n)?.iter().map(|b| b.get()).collect::<Result<Vec<&[u8]>, Code>>()?;
        let place = engine(e)?.propose(&payloads)?;
        first_index.write(place.0);
        term.write(place.1);
        Ok(())
    })
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_propose_conf(
    e: *mut Engine,
    changes: *const EngChange,
    n: usize,
    transition: u32,
    context: EngBytes,
    index: *mut u64,
) -> i32 {
    code_of(|| {
        let index = out(index)?;
        index.write(engine(e)?.propose_conf(slice(changes, n)?, transition, context.get()?)?);
        Ok(())
    })
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_apply_conf(e: *mut Engine, entry_type: u32, data: EngBytes, conf: *mut EngConf) -> i32 {
    code_of(|| {
        let (engine, conf) = (engine(e)?, out(conf)?);
        let data = data.get()?;
        let result = entry_type_from(entry_type).and_then(|ty| engine.apply_conf(ty, data));
        conf.write(EngConf::of(engine.conf()));
        result
    })
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_read_index(e: *mut Engine, context: EngBytes) -> i32 {
    code_of(|| engine(e)?.read_index(context.get()?))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_transfer(e: *mut Engine, to: u64) -> i32 {
    code_of(|| engine(e)?.transfer(to))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_report_unreachable(e: *mut Engine, peer: u64) {
    if let Some(engine) = e.as_mut() {
        engine.report_unreachable(peer);
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_report_gone(e: *mut Engine, peer: u64, delay_ticks: u32) {
    if let Some(engine) = e.as_mut() {
        engine.report_gone(peer, delay_ticks);
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_report_snapshot(e: *mut Engine, peer: u64, ok: i32) {
    if let Some(engine) = e.as_mut() {
        engine.report_snapshot(peer, ok != 0);
    }
}

// ---------------------------------------------------------------- Output and its completion

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_has_ready(e: *const Engine) -> i32 {
    e.as_ref().map_or(0, |engine| i32::from(engine.has_ready()))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_ready(e: *mut Engine, ready: *mut EngReady) -> i32 {
    let (Ok(engine), Ok(ready)) = (engine(e), out(ready)) else { return 0 };
    match engine.ready() {
        None => 0,
        Some(parts) => {
            ready.write(Held::flatten(parts));
            1
        }
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_ready_free(handle: *mut c_void) {
    if !handle.is_null() {
        drop(Box::from_raw(handle as *mut Held));
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_on_persisted(e: *mut Engine, number: u64) -> i32 {
    code_of(|| engine(e)?.on_persisted(number))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_advance_apply(e: *mut Engine, applied: u64) -> i32 {
    code_of(|| engine(e)?.advance_apply(applied))
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_compact(e: *mut Engine, durable: *const EngSnapshot, to: u64) -> i32 {
    code_of(|| engine(e)?.compact(snapshot_from(durable.as_ref().ok_or(Code::Invalid)?)?, to))
}

// ---------------------------------------------------------------- Looking

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_status(e: *const Engine, status: *mut EngStatus) {
    if let (Some(engine), Ok(status)) = (e.as_ref(), out(status)) {
        status.write(engine.status());
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_conf(e: *const Engine, conf: *mut EngConf) {
    if let (Some(engine), Ok(conf)) = (e.as_ref(), out(conf)) {
        conf.write(EngConf::of(engine.conf()));
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_peers(e: *mut Engine, peers: *mut *const EngPeer) -> usize {
    let (Ok(engine), Ok(peers)) = (engine(e), out(peers)) else { return 0 };
    let list = engine.peers();
    peers.write(list.as_ptr());
    list.len()
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn eng_msg_peek(message: EngBytes, peek: *mut EngPeek) -> i32 {
    code_of(|| {
        let peek = out(peek)?;
        let claims = Claims::of(message.get()?)?;
        let (snapshot_index, snapshot_term) = claims.snapshot.unwrap_or_default();
        peek.write(EngPeek {
            term: claims.term,
            from: claims.from,
            to: claims.to,
            snapshot_index,
            snapshot_term,
            ty: claims.kind as u32,
            is_snapshot: u32::from(claims.snapshot.is_some()),
        });
        Ok(())
    })
}
