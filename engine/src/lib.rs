// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! The Raft core of raft-rs behind a C interface (`include/almanac_engine.h`), with the guards that it needs.
//!
//! raft-rs is a pure, stepped core: no threads, clocks, sockets or files. This crate keeps it so, and adds three things:
//! a flat C surface, an in-memory suffix of the log (durability is the caller's work), and guards against the traps that
//! a trial of the core found. The guards live here and not in the discipline of the callers; [`guards`] has the table.
//!
//! | module | is |
//! |---|---|
//! | [`ffi`], [`ctypes`], [`convert`] | the C surface: pointers checked and turned into references; its structures; what it gives as the core takes it |
//! | [`start`] | what a start is given, and whether it fits together |
//! | [`engine`] | everything that goes in: ticks, messages, proposals, reads |
//! | [`output`] | everything that comes out, and the completion of it |
//! | [`status`] | looking |
//! | [`frame`], [`messages`] | a message out of its bytes; what a peer's message must be before the core sees it |
//! | [`conf`], [`change`] | configurations, and changes of them |
//! | [`election`], [`campaign`] | timeouts from a seed; when an election may start |
//! | [`succession`] | the early election after the leader's process is gone |
//! | [`reads`] | contexts of reads that nobody has used before |
//! | [`ready`], [`storage`], [`logger`] | a Ready as C reads it; the log as the core reads it; log lines |

pub mod appends;
pub mod campaign;
pub mod change;
pub mod conf;
pub mod convert;
pub mod ctypes;
pub mod election;
pub mod engine;
pub mod ffi;
#[cfg(feature = "guard-switches")]
pub mod ffi_test;
pub mod frame;
pub mod guards;
pub mod logger;
pub mod messages;
pub mod output;
pub mod reads;
pub mod ready;
pub mod start;
pub mod status;
pub mod storage;
pub mod succession;
