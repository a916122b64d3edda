// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the tests of the log share: short ways to write, and a model of what a log must remember.
//
// Layer: consensus/raft/log, tests only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/raft/log/segmented_log.h"
#include "testing/faulty_file_system.h"

namespace almanac::consensus::raft {

inline constexpr const char* kLogDirectory = "/meta";

/// What is compared: the content of a log, in text.
struct LogContent {
  HardState hard_state;
  std::vector<std::pair<LogIndex, std::string>> entries;  ///< "term:type:data:context".
  friend bool operator==(const LogContent&, const LogContent&) = default;
  friend std::ostream& operator<<(std::ostream& out, const LogContent& content) {
    out << "{term " << content.hard_state.term << " vote " << content.hard_state.vote << " commit "
        << content.hard_state.commit;
    for (const auto& [index, text] : content.entries) {
      out << ", " << index << "=" << text.substr(0, 24) << "(" << text.size() << ")";
    }
    return out << "}";
  }
};

template <typename Entry>
std::string EntryText(const Entry& entry) {
  return std::to_string(entry.term.value()) + ":" + std::to_string(static_cast<int>(entry.type)) +
         ":" + std::string(entry.data) + ":" + std::string(entry.context);
}

inline LogContent ContentOf(const RecoveredLog& recovered) {
  LogContent out{recovered.hard_state, {}};
  for (const StoredEntry& entry : recovered.entries) {
    out.entries.emplace_back(entry.index, EntryText(entry));
  }
  return out;
}

inline StoredEntry MakeEntry(std::uint64_t index, std::uint64_t term, std::string data,
                             EntryType type = EntryType::kNormal, std::string context = {}) {
  return {LogIndex(index), Term(term), type, std::move(data), std::move(context)};
}

inline HardState MakeHardState(std::uint64_t term, std::uint64_t vote, std::uint64_t commit) {
  return {Term(term), RaftId(vote), LogIndex(commit)};
}

/// Steps of a workload.
struct WriteStep {
  std::vector<StoredEntry> entries;
  std::optional<HardState> hard_state;
  bool must_sync = true;
};
struct CompactStep {
  std::uint64_t index = 0;
};
/// A snapshot became durable, elsewhere.
struct SnapshotStep {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
};
struct ResetStep {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  HardState hard_state;
};
using Step = std::variant<WriteStep, CompactStep, SnapshotStep, ResetStep>;

inline Status RunStep(SegmentedLog& log, const WriteStep& step) {
  std::vector<EntryView> views;
  for (const StoredEntry& e : step.entries) {
    views.push_back({e.index, e.term, e.type, e.data, e.context});
  }
  std::optional<Status> out;
  log.Write({views, step.hard_state, step.must_sync}, [&](Status s) { out = std::move(s); });
  return out.value();
}
inline Status RunStep(SegmentedLog& log, const CompactStep& step) {
  log.Compact(LogIndex(step.index));
  return {};
}
inline Status RunStep(SegmentedLog&, const SnapshotStep&) { return {}; }
inline Status RunStep(SegmentedLog& log, const ResetStep& step) {
  std::optional<Status> out;
  log.Reset(LogIndex(step.index), Term(step.term), step.hard_state,
            [&](Status s) { out = std::move(s); });
  return out.value();
}

/// Whether everything up to this step is durable once it succeeded.
inline bool MakesDurable(const Step& step) {
  const auto* write = std::get_if<WriteStep>(&step);
  return (write != nullptr && write->must_sync) || std::holds_alternative<ResetStep>(step);
}

/// A log that never forgets: what the files are held against.
class ModelLog {
 public:
  void Apply(const Step& step) {
    if (const auto* write = std::get_if<WriteStep>(&step)) {
      if (!write->entries.empty()) CutFrom(write->entries.front().index);
      entries_.insert(entries_.end(), write->entries.begin(), write->entries.end());
      if (!write->entries.empty()) last_ = write->entries.back().index;
      if (write->hard_state) hard_state_ = *write->hard_state;
    } else if (const auto* reset = std::get_if<ResetStep>(&step)) {
      entries_.clear();
      base_ = last_ = LogIndex(reset->index);
      base_term_ = Term(reset->term);
      hard_state_ = reset->hard_state;
    }
  }
  /// As the log is after a start that found the snapshot: replaced by it where it has another
  /// history.
  void StartWith(SnapshotStep snapshot) {
    if (TermAt(LogIndex(snapshot.index)) == Term(snapshot.term)) return;
    const HardState raised = BehindSnapshot(snapshot).hard_state;
    Apply(ResetStep{snapshot.index, snapshot.term, raised});
  }
  /// What a start with this snapshot has to find.
  [[nodiscard]] LogIndex last() const { return last_; }
  [[nodiscard]] const HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] LogContent BehindSnapshot(SnapshotStep snapshot) const {
    LogContent out{hard_state_, {}};
    const LogIndex index(snapshot.index);
    if (TermAt(index) == Term(snapshot.term)) {
      for (const StoredEntry& e : entries_) {
        if (e.index > index) out.entries.emplace_back(e.index, EntryText(e));
      }
    }
    out.hard_state.commit = std::max(out.hard_state.commit, index);
    if (out.hard_state.term < Term(snapshot.term)) {
      out.hard_state = HardState{Term(snapshot.term), RaftId(), out.hard_state.commit};
    }
    return out;
  }

  /// Of an entry, or of the place where the log begins; no term that there is, elsewhere.
  [[nodiscard]] Term TermAt(LogIndex index) const {
    if (index == base_) return base_term_;
    for (const StoredEntry& e : entries_) {
      if (e.index == index) return e.term;
    }
    return Term(~std::uint64_t{0});
  }

 private:
  void CutFrom(LogIndex index) {
    std::erase_if(entries_, [&](const StoredEntry& e) { return e.index >= index; });
  }

  std::vector<StoredEntry> entries_;
  LogIndex base_;
  LogIndex last_;
  Term base_term_;
  HardState hard_state_;
};

inline std::vector<std::string> NamesIn(FileSystem& files, const std::string& directory) {
  std::vector<std::string> out;
  const auto listed = files.List(directory);
  for (const DirectoryEntry& entry : listed.value()) out.push_back(entry.name);
  return out;
}

inline Result<OpenedLog> OpenLog(FileSystem& files, SnapshotStep snapshot = {},
                                 std::uint64_t segment_bytes = 8192,
                                 RunInBackground background = {}) {
  return SegmentedLog::Open(files, kLogDirectory, {segment_bytes, 7, std::move(background)},
                            LogIndex(snapshot.index), Term(snapshot.term));
}

/// A life of a member: votes, appends, cut suffixes, unsynced commits, sectors of zeroes, an entry
/// larger than a segment, rolls, compaction, a received snapshot.
inline std::vector<Step> SampleWorkload() {
  std::vector<Step> steps;
  const auto write = [&](std::vector<StoredEntry> entries, std::optional<HardState> state,
                         bool must_sync = true) {
    steps.emplace_back(WriteStep{std::move(entries), state, must_sync});
  };
  write({}, MakeHardState(1, 3, 0));
  write({MakeEntry(1, 1, "")}, MakeHardState(1, 3, 0));
  write({MakeEntry(2, 1, std::string(700, 'a')), MakeEntry(3, 1, std::string(900, '\0')),
         MakeEntry(4, 1, std::string(40, 'b'), EntryType::kConfChangeV2, "context")},
        std::nullopt);
  write({}, MakeHardState(1, 3, 3), false);
  write({MakeEntry(5, 1, "five"), MakeEntry(6, 1, "six")}, std::nullopt, false);
  write({MakeEntry(7, 1, std::string(600, '\0') + "x")}, MakeHardState(1, 3, 4));
  write({MakeEntry(5, 2, "other five")}, MakeHardState(2, 1, 4));
  for (std::uint64_t i = 6; i < 12; ++i) {
    write({MakeEntry(i, 2, std::string(1100, static_cast<char>('a' + i)))},
          MakeHardState(2, 1, i - 1));
  }
  write({}, MakeHardState(2, 1, 11), false);
  write({MakeEntry(12, 2, std::string(9000, 'L'))}, std::nullopt, false);
  write({MakeEntry(12, 3, "cut back"), MakeEntry(13, 3, "again")}, MakeHardState(3, 2, 11));
  steps.emplace_back(SnapshotStep{10, 2});
  steps.emplace_back(CompactStep{8});
  write({MakeEntry(14, 3, std::string(2500, 'm'))}, MakeHardState(3, 2, 13), false);
  write({MakeEntry(15, 3, std::string(2500, 'n'))}, std::nullopt);
  steps.emplace_back(SnapshotStep{13, 3});
  steps.emplace_back(CompactStep{13});
  write({MakeEntry(16, 3, "behind")}, MakeHardState(3, 2, 15));
  steps.emplace_back(SnapshotStep{40, 5});
  steps.emplace_back(ResetStep{40, 5, MakeHardState(6, 0, 40)});
  write({MakeEntry(41, 6, "after the snapshot")}, MakeHardState(6, 1, 40));
  write({MakeEntry(42, 6, std::string(3000, 'z'))}, MakeHardState(6, 1, 41));
  write({MakeEntry(43, 6, std::string(1500, 'y'))}, MakeHardState(6, 1, 42));
  return steps;
}

}  // namespace almanac::consensus::raft
