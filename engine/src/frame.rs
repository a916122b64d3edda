// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//! Frames: taking a message out of its bytes, and looking at what one says of itself.

use crate::ctypes::Code;
use bytes::Bytes;
use protobuf::wire_format::WireType::{WireTypeLengthDelimited, WireTypeVarint};
use protobuf::{CodedInputStream, Message as _, ProtobufEnum as _};
use raft::eraftpb::{Message, MessageType, Snapshot};

/// Entry data are slices of the one buffer.
pub fn parse(bytes: &Bytes) -> Result<Message, Code> {
    // The codec takes an entry that is cut off at the end of the frame for a shorter one; the scan does not.
    Claims::of(bytes)?;
    let mut message = Message::default();
    let mut stream = CodedInputStream::from_carllerche_bytes(bytes);
    message.merge_from(&mut stream).map_err(|_| Code::BadMessage)?;
    Ok(message)
}

/// What a message says of itself; all that a transport has to hold against the connection that brought it.
#[derive(Clone, Default, Debug, PartialEq, Eq)]
pub struct Claims {
    pub kind: MessageType,
    pub from: u64,
    pub to: u64,
    pub term: u64,
    /// Index and term of the snapshot of a MsgSnapshot.
    pub snapshot: Option<(u64, u64)>,
}

impl Claims {
    /// Reads them out of a frame without taking its entries apart, since every frame is looked at. Says of a frame that
    /// `parse` takes exactly what `parse` finds.
    pub fn of(frame: &[u8]) -> Result<Self, Code> {
        Self::scan(frame).map_err(|_| Code::BadMessage)
    }

    fn scan(frame: &[u8]) -> protobuf::ProtobufResult<Self> {
        let mut claims = Claims::default();
        let mut snapshot = Snapshot::default();
        let mut stream = CodedInputStream::from_bytes(frame);
        while !stream.eof()? {
            // The numbers are those of eraftpb.proto.
            match stream.read_tag_unpack()? {
                (1, WireTypeVarint) => {
                    let known = MessageType::from_i32(stream.read_int32()?);
                    claims.kind = known.unwrap_or(claims.kind);
                }
                (2, WireTypeVarint) => claims.to = stream.read_uint64()?,
                (3, WireTypeVarint) => claims.from = stream.read_uint64()?,
                (4, WireTypeVarint) => claims.term = stream.read_uint64()?,
                (9, WireTypeLengthDelimited) => {
                    snapshot = Snapshot::default();
                    snapshot.merge_from_bytes(&stream.read_bytes()?)?;
                }
                (_, wire_type) => stream.skip_field(wire_type)?,
            }
        }
        let metadata = snapshot.get_metadata();
        if claims.kind == MessageType::MsgSnapshot {
            claims.snapshot = Some((metadata.index, metadata.term));
        }
        Ok(claims)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::change_from_entry;
    use raft::eraftpb::{Entry, EntryType};

    fn append(entries: &[(u64, u64)]) -> Message {
        let mut m = Message::default();
        m.set_msg_type(MessageType::MsgAppend);
        (m.index, m.log_term, m.term, m.from, m.to) = (3, 2, 9, 300, 2);
        let entry = |(index, term): &(u64, u64)| {
            let mut e = Entry::default();
            (e.index, e.term) = (*index, *term);
            e
        };
        m.set_entries(entries.iter().map(entry).collect::<Vec<_>>().into());
        m
    }

    /// What `Claims::of` should find, by the codec itself.
    fn claims_by_codec(message: &Message) -> Claims {
        let metadata = message.get_snapshot().get_metadata();
        let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
        Claims {
            kind: message.get_msg_type(),
            from: message.from,
            to: message.to,
            term: message.term,
            snapshot: is_snapshot.then_some((metadata.index, metadata.term)),
        }
    }

    /// Frames with bytes changed, dropped and repeated at random: where the codec takes one, both see the same.
    #[test]
    fn claims_are_what_the_codec_would_find() {
        let mut snapshot = append(&[]);
        snapshot.set_msg_type(MessageType::MsgSnapshot);
        (snapshot.mut_snapshot().mut_metadata().index, snapshot.mut_snapshot().mut_metadata().term) = (77, 5);
        let entries = append(&[(4, 5), (5, 9)]);
        let frames = [snapshot.write_to_bytes().unwrap(), entries.write_to_bytes().unwrap()];
        let mut state = 1u64;
        let mut below = |n: usize| {
            state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            (state >> 33) as usize % n
        };
        let mut taken = 0;
        for round in 0..100_000 {
            let mut frame = frames[round % 2].clone();
            for _ in 0..below(3) {
                let (at, from) = (below(frame.len()), below(frame.len()));
                match below(3) {
                    0 => frame[at] = below(256) as u8,
                    1 => frame.truncate(at + 1),
                    _ => frame.extend_from_within(from..),
                }
            }
            if let Ok(message) = parse(&Bytes::from(frame.clone())) {
                assert_eq!(Claims::of(&frame), Ok(claims_by_codec(&message)), "{frame:?}");
                taken += 1;
            }
        }
        assert!(taken > 10_000);
    }

    #[test]
    fn a_frame_that_is_cut_off_is_not_one_with_shorter_entries() {
        let mut whole = append(&[(4, 5), (5, 9)]);
        whole.mut_entries()[0].data = vec![1; 40].into();
        whole.mut_entries()[1].data = vec![2; 40].into();
        let frame = whole.write_to_bytes().unwrap();
        for end in 0..frame.len() {
            if let Ok(message) = parse(&Bytes::copy_from_slice(&frame[..end])) {
                assert!(message.entries.iter().zip(whole.entries.iter()).all(|(cut, full)| cut == full), "{end}");
            }
        }
    }

    /// RUSTSEC-2024-0437: a codec that skips unknown groups recursively overflows its stack on these.
    #[test]
    fn nested_groups_are_refused_at_every_level() {
        const START_OF_UNKNOWN_GROUP: u8 = (15 << 3) | 3;
        let field = |number: u32, content: &[u8]| {
            let mut bytes = Vec::new();
            let mut stream = protobuf::CodedOutputStream::vec(&mut bytes);
            stream.write_bytes(number, content).unwrap();
            stream.flush().unwrap();
            drop(stream);
            bytes
        };
        let groups = vec![START_OF_UNKNOWN_GROUP; 1 << 20];
        let in_entry = field(7, &groups);
        let in_snapshot = field(9, &groups);
        let in_metadata = field(9, &field(2, &groups));
        let in_conf_state = field(9, &field(2, &field(1, &groups)));
        for frame in [groups.clone(), in_entry, in_snapshot, in_metadata, in_conf_state] {
            assert_eq!(parse(&frame.into()).unwrap_err(), Code::BadMessage);
        }
        assert!(change_from_entry(EntryType::EntryConfChange, &groups).is_err());
        assert!(change_from_entry(EntryType::EntryConfChangeV2, &groups).is_err());
        assert!(change_from_entry(EntryType::EntryConfChangeV2, &field(2, &groups)).is_err());
    }

    #[test]
    fn garbage_is_a_bad_message() {
        assert_eq!(parse(&Bytes::from_static(b"\xff\xff\xff")).unwrap_err(), Code::BadMessage);
        assert!(parse(&Bytes::new()).is_ok(), "an empty frame parses; its term of 0 is refused later");
    }
}
