// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/round_pace.h"

#include <chrono>

#include "supervisor/copies/file_cursor.h"

namespace almanac::supervisor::copies {
namespace {

/// Rounds that each take more than this share of the previous one would need too many flushes.
constexpr int kRoundPercentMax = 90;
/// Telegraf sends its batches this far apart by default.
constexpr std::chrono::seconds kPaceWindow{10};
/// One burst of writes can fill one window.
constexpr int kLostWindowsMax = 2;

/// Counts the values of the flushes after `generation`. Returns nothing if one of them is not in
/// memory, or if a compaction has mixed it with older values.
std::optional<std::uint64_t> CountFlushedValues(FileStreams& streams, const KnownFiles& files,
                                                std::uint64_t generation) {
  std::uint64_t count = 0;
  const auto count_key = [&count](FileCursor& cursor) -> Status {
    while (cursor.has_values()) {
      const Result<ValueSlice> slice = cursor.Take(cursor.step_end());
      if (!slice) return std::unexpected(slice.error());
      count += slice->end - slice->at;
    }
    return {};
  };
  for (const KnownFile& file : files) {
    if (file.name.generation <= generation) continue;
    const bool is_in_memory = file.kept != nullptr && file.kept->form == KeptBytes::Form::kWhole &&
                              !file.lacks_deletions();
    if (file.name.sequence != 1 || !is_in_memory || !VisitKeys(streams, file, count_key)) {
      return std::nullopt;
    }
  }
  return count;
}

}  // namespace

// A round that ends well within the arrival time has gained on the clients, so it counts nothing.
RoundPace::RoundPace(Instant now, Duration arrival_time)
    : counts_from_(now + arrival_time / 100 * kRoundPercentMax - kPaceWindow * kLostWindowsMax) {}

void RoundPace::NoteRecheck(FileStreams& streams, const KnownFiles& files, std::uint64_t written,
                            Instant now) {
  if (now < counts_from_) return;
  Window window = window_.value_or(Window{now});
  const auto arrived = window_ ? CountFlushedValues(streams, files, generation_) : std::nullopt;
  if (arrived) {
    window.arrived += *arrived;
    window.written += written - written_;
  }
  generation_ = files.empty() ? 0 : files.back().name.generation;
  written_ = written;
  if (now - window.began >= kPaceWindow) {
    // If this recheck could not count, the source has at least flushed new values.
    const bool has_arrivals = window.arrived > 0 || !arrived;
    const bool is_lost = has_arrivals && window.arrived * 100 >= window.written * kRoundPercentMax;
    lost_windows_ = is_lost ? lost_windows_ + 1 : 0;
    window = {now};
  }
  window_ = window;
}

bool RoundPace::is_outrun() const { return lost_windows_ >= kLostWindowsMax; }

}  // namespace almanac::supervisor::copies
