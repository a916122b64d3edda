// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The leader's side of one statement's sessions at the gateways (wire/delete_orders.h).
//
// Layer: supervisor/deletes. Blocking: for worker threads.
#pragma once

#include <functional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "supervisor/gaps/environment.h"
#include "wire/delete_orders.h"

namespace almanac::supervisor::deletes {

struct DeleteEnvironment {
  gaps::GapEnvironment gaps;
  std::function<void()> list_shards;  ///< As Census::Refresh().
  /// Commits a command for a client, and waits briefly until the data nodes know it.
  std::function<Status(const model::Command&, const model::Origin&)> execute;
};

/// Thread-compatible. It closes the sessions when it is destroyed.
class Sessions {
 public:
  struct Member {
    model::Node node;
    wire::DeleteOrder opening;
    wire::DeleteAnswer answer{};  ///< To its last step.
    /// Why it has left the statement. It gets no further step then.
    std::string failure{};
    bool is_unreached = false;  ///< That is no refusal of its own.
    bool has_answered = false;
    Instant ordered_at = Instant::min();
  };
  /// Whether the other members go on after one has failed.
  enum class Mode : std::uint8_t { kAll, kAny };

  /// `env` must outlive it.
  Sessions(const DeleteEnvironment& env, std::stop_token stop, Mode mode)
      : env_(env), stop_(std::move(stop)), mode_(mode), id_(env.gaps.random.Next()) {}
  ~Sessions() { Close(); }
  Sessions(const Sessions&) = delete;
  Sessions& operator=(const Sessions&) = delete;

  [[nodiscard]] std::uint64_t id() const { return id_; }
  void Add(const model::Node& node, wire::DeleteOrder opening);
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }

  /// Runs the step on all members at once, or on one. Returns whether none has failed so far.
  bool Run(wire::DeleteStep step, Instant deadline, NodeId only = {});
  /// The first member that has failed, or null.
  [[nodiscard]] const Member* failed() const;
  /// These two sum up the answers to the last step.
  [[nodiscard]] std::set<ShardId> written() const;
  [[nodiscard]] bool is_holding() const;

  /// Returns the time from which no gateway begins another step.
  Instant Close();

 private:
  void Send(Member& member, wire::DeleteStep step, bool takes_answer) const;
  void CheckPresence(Member& member, Instant deadline) const;

  const DeleteEnvironment& env_;
  const std::stop_token stop_;
  const Mode mode_;
  const std::uint64_t id_;
  std::vector<Member> members_;
};

}  // namespace almanac::supervisor::deletes
