// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests about shard jobs, which continue through a change of leader, and their JSON.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "base/strong_id.h"
#include "ctl/errors.h"
#include "ctl/invocation.h"
#include "http/json_fields.h"

namespace almanac::ctl {

using JsonReply = std::expected<boost::json::object, CommandError>;

/// The most moves, refusals or tasks that a server lists in one response.
inline constexpr std::size_t kPageMax = 10'000;

[[nodiscard]] inline std::string NumberText(const boost::json::object& object,
                                            std::string_view key) {
  return std::to_string(http::JsonNumber(object, key));
}

/// Notices the progress of jobs in the responses of successive polls.
class AdvanceWatch {
 public:
  /// Whether the job has read new bytes or finished a shard since the last call for it.
  [[nodiscard]] bool HasAdvanced(const boost::json::object& job);

 private:
  std::map<std::uint64_t, std::uint64_t> marks_;  ///< By the job's id.
};

/// Thread-compatible.
class JobClient {
 public:
  explicit JobClient(Invocation& invocation);

  [[nodiscard]] Invocation& invocation() { return invocation_; }

  /// Both retry at each meta node for a while if there is no leader, so the request must be
  /// repeatable. A response that is an array is returned under the key "items".
  [[nodiscard]] JsonReply Get(const std::string& path);
  [[nodiscard]] JsonReply Post(const std::string& path, FormFields form);

  /// The job with its tasks that pass `filter`: at most `limit`, read in pages.
  [[nodiscard]] JsonReply GetJob(std::uint64_t id, std::string_view filter, std::size_t limit);

  /// Returns those of `shards` that a job still has to copy, repair or remove, each with the job's
  /// id.
  [[nodiscard]] std::expected<std::map<ShardId, std::uint64_t>, CommandError> FindHolders(
      const std::set<ShardId>& shards);

  /// Whether a job is uploading to the node. False if the leader does not say.
  [[nodiscard]] bool IsUploadingTo(NodeId node);

  /// Polls the job, with `query` added, and prints its progress until `is_over` holds. Fails after
  /// `patience`.
  struct Watch {
    std::uint64_t job = 0;
    Duration patience{};
    std::string query = "limit=0";
    std::function<bool(const boost::json::object&)> is_over =
        nullptr;                         ///< Null: the job has ended.
    bool uses_stderr = false;            ///< For the progress, where standard output is a table.
    bool waits_while_advancing = false;  ///< `patience` limits only the time without progress.
  };
  [[nodiscard]] JsonReply Await(const Watch& watch);

  /// The command that an interrupted Await() advises in place of `jobs cancel`.
  void set_stop_command(std::string command) { stop_command_ = std::move(command); }

 private:
  Invocation& invocation_;
  std::string stop_command_;
};

}  // namespace almanac::ctl
