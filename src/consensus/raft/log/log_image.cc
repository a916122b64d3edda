// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/log_image.h"

#include <algorithm>
#include <iterator>
#include <string>

namespace almanac::consensus::raft {
namespace {

std::string Text(LogIndex index) { return std::to_string(index.value()); }

}  // namespace

LogImage::LogImage(const SegmentHeader& start)
    : begin_(start.last_index.Next()), base_term_(start.last_term), hard_state_(start.hard_state) {}

Term LogImage::last_term() const { return TermAt(last_index()).value_or(Term()); }

std::optional<Term> LogImage::TermAt(LogIndex index) const {
  if (index.Next() == begin_) return base_term_;
  if (index < begin_ || index > last_index()) return std::nullopt;
  return entries_[static_cast<std::size_t>(index.value() - begin_.value())].term;
}

Status LogImage::Apply(const FrameHeader& frame, std::vector<StoredEntry> entries) {
  for (std::size_t i = 1; i < entries.size(); ++i) {
    if (entries[i].index != entries[i - 1].index.Next() || entries[i].term < entries[i - 1].term) {
      return Fail(ErrorCode::kCorrupt, "entry " + Text(entries[i].index) + " follows entry " +
                                           Text(entries[i - 1].index) + " out of order");
    }
  }
  if (!entries.empty()) {
    const LogIndex first = entries.front().index;
    if (first > last_index().Next() || first == LogIndex(0)) {
      return Fail(ErrorCode::kCorrupt,
                  "entry " + Text(first) + " follows entry " + Text(last_index()));
    }
    if (first < begin_) {
      // Everything held is overwritten, and what came before is in a segment that is gone.
      entries_.clear();
      begin_ = first;
      base_term_.reset();
    }
    entries_.resize(static_cast<std::size_t>(first.value() - begin_.value()));
    std::ranges::move(entries, std::back_inserter(entries_));
  }
  if (frame.hard_state) hard_state_ = *frame.hard_state;
  return {};
}

Result<LogImage::Remains> LogImage::BehindSnapshot(LogIndex index, Term term) && {
  const auto corrupt = [](std::string what) { return Fail(ErrorCode::kCorrupt, std::move(what)); };
  if (hard_state_.commit > std::max(index, last_index())) {
    return corrupt("entries up to " + Text(hard_state_.commit) +
                   " were committed, but the log ends at " + Text(last_index()));
  }
  if (index.Next() < begin_) {
    return corrupt("the log begins after entry " + std::to_string(begin_.value() - 1) +
                   ", but the newest snapshot is of entry " + Text(index) +
                   ": the snapshot between them is missing");
  }
  Remains out;
  const std::optional<Term> here = TermAt(index);
  const bool overwritten_base = index.Next() == begin_ && !base_term_;
  out.is_replaced = last_index() < index || (!overwritten_base && here != term);
  if (out.is_replaced && last_index() >= index && hard_state_.commit >= index) {
    return corrupt("entry " + Text(index) +
                   " is committed here, and the snapshot of it has another term");
  }
  if (!out.is_replaced) {
    const auto covered = static_cast<std::ptrdiff_t>(index.value() + 1 - begin_.value());
    entries_.erase(entries_.begin(), entries_.begin() + covered);
    out.recovered.entries = std::move(entries_);
  }
  out.recovered.hard_state = hard_state_;
  // A snapshot is committed, and its term has been seen, whether or not the hard state that says so
  // was written before the power went.
  HardState& state = out.recovered.hard_state;
  state.commit = std::max(state.commit, index);
  if (state.term < term) state = HardState{term, RaftId(), state.commit};
  return out;
}

}  // namespace almanac::consensus::raft
