// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests about shard jobs, which continue through a change of leader, and their JSON.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

#include "ctl/commands.h"
#include "http/json.h"

namespace almanac::ctl {

using JsonReply = tl::expected<boost::json::object, CommandError>;

/// The most moves, refusals or tasks that a server lists in one response.
inline constexpr std::size_t kPageMax = 10'000;

/// Empty if the key is missing or no array. Elements that are not objects are left out.
[[nodiscard]] std::vector<boost::json::object> JsonObjects(const boost::json::object& object,
                                                           std::string_view key);
[[nodiscard]] inline std::string NumberText(const boost::json::object& object,
                                            std::string_view key) {
  return std::to_string(http::JsonNumber(object, key));
}

/// Thread-compatible.
class JobClient {
 public:
  explicit JobClient(Invocation& invocation) : invocation_(invocation) {}

  [[nodiscard]] Invocation& invocation() { return invocation_; }

  /// Both retry at each meta node for a while if there is no leader, so the request must be
  /// repeatable. A response that is an array is returned under the key "items".
  [[nodiscard]] JsonReply Get(const std::string& path);
  [[nodiscard]] JsonReply Post(const std::string& path, FormFields form);

  /// The job with its tasks that pass `filter`: at most `limit`, read in pages.
  [[nodiscard]] JsonReply GetJob(std::uint64_t id, std::string_view filter, std::size_t limit);

  /// Polls the job, with `query` added, and prints its progress until `is_over` holds. Fails after
  /// `patience`.
  struct Watch {
    std::uint64_t job = 0;
    Duration patience{};
    std::string query = "limit=0";
    std::function<bool(const boost::json::object&)> is_over =
        nullptr;               ///< Null: the job has ended.
    bool uses_stderr = false;  ///< For the progress, where standard output is a table.
  };
  [[nodiscard]] JsonReply Await(const Watch& watch);

 private:
  [[nodiscard]] JsonReply Ask(Question question);
  /// One attempt. After a failure that may pass, the next attempt goes to another server.
  [[nodiscard]] Answer Attempt(Question question);

  Invocation& invocation_;
  std::vector<std::string> servers_;  ///< As the server of -bind lists them; itself first.
  std::size_t current_ = 0;
};

}  // namespace almanac::ctl
