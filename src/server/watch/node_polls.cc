// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/node_polls.h"

#include <cstdint>
#include <format>
#include <iterator>
#include <limits>
#include <ranges>

#include "base/numbers.h"

namespace almanac::server {
namespace {

/// Keeps the text short enough for a query parameter. Healthy nodes differ by a few indexes.
constexpr std::size_t kIndexesMax = 32;

}  // namespace

std::size_t CountFrom(const PollCounts& counts, MetaIndex index) {
  std::size_t sum = 0;
  for (auto at = counts.lower_bound(index); at != counts.end(); ++at) sum += at->second;
  return sum;
}

std::string FormatPollCounts(const PollCounts& counts) {
  std::string text;
  for (const auto& [index, nodes] : counts | std::views::reverse | std::views::take(kIndexesMax)) {
    text += std::format("{}{}:{}", text.empty() ? "" : ",", index.value(), nodes);
  }
  return text;
}

std::optional<PollCounts> ParsePollCounts(std::string_view text) {
  PollCounts counts;
  for (const auto piece : std::views::split(text, ',')) {
    const std::string_view pair(piece);
    const std::size_t colon = pair.find(':');
    if (colon == std::string_view::npos || counts.size() == kIndexesMax) return std::nullopt;
    const auto index = ParseUnsigned(pair.substr(0, colon));
    const auto nodes = ParseUnsigned(pair.substr(colon + 1));
    if (!index || !nodes || *nodes > std::numeric_limits<std::uint32_t>::max()) return std::nullopt;
    counts[MetaIndex(*index)] = *nodes;
  }
  return counts;
}

std::shared_ptr<OpenPoll> NodePolls::Open(MetaIndex seen, Instant now) {
  const std::lock_guard lock(mutex_);
  // Several nodes may have been sent this Index. Assume the one that was furthest ahead, so that
  // the counts never overstate what the others have.
  if (const auto after = answered_.upper_bound({seen, seen});
      after != answered_.begin() && std::prev(after)->first.first == seen) {
    UncountLocked(std::prev(after)->first.second);
    answered_.erase(std::prev(after));
  }
  if (now >= next_sweep_) {
    next_sweep_ = now + kReturnTime;
    std::erase_if(answered_, [&](const auto& answer) {
      const bool is_overdue = now - answer.second >= kReturnTime;
      if (is_overdue) UncountLocked(answer.first.second);
      return is_overdue;
    });
  }
  ++counts_[seen];
  return std::make_shared<OpenPoll>(shared_from_this(), seen);
}

PollCounts NodePolls::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

void NodePolls::Close(MetaIndex seen, std::optional<MetaIndex> sent, Instant now) {
  const std::lock_guard lock(mutex_);
  // A node that is sent a lower Index comes from another history.
  if (!sent || *sent < seen) return UncountLocked(seen);
  answered_.emplace(std::pair(*sent, seen), now);
}

void NodePolls::UncountLocked(MetaIndex seen) {
  if (--counts_[seen] == 0) counts_.erase(seen);
}

OpenPoll::~OpenPoll() {
  if (polls_ != nullptr) polls_->Close(seen_, std::nullopt, Instant());
}

void OpenPoll::NoteAnswer(MetaIndex sent, Instant now) {
  if (const auto polls = std::exchange(polls_, nullptr)) polls->Close(seen_, sent, now);
}

}  // namespace almanac::server
