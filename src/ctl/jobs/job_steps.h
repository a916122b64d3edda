// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps that the subcommands for shard jobs share.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "ctl/arguments.h"
#include "ctl/jobs/job_client.h"

namespace almanac::ctl {

/// A request for a plan, and for the job that carries it out.
struct JobRequest {
  std::string path;
  FormFields form = {};
  /// Asks for confirmation without -y.
  enum class Scope : std::uint8_t { kOneShard, kManyShards } scope = Scope::kManyShards;
  /// Printed if the plan is empty.
  std::string nothing_to_do = "Nothing to do";
  /// What the request changes even with an empty plan, such as "drain X". Empty: nothing.
  std::string other_effect = {};
  /// The next step of the error if the plan refuses shards; may be empty.
  std::string step_after_refusals = {};
  /// If set, prints further lines after `nothing_to_do`.
  std::function<void()> explain_empty_plan = {};
};

/// Prints the plan, asks, starts the job, and waits for it, as the flags say. Fails if the plan
/// leaves work undone.
[[nodiscard]] CommandResult RunJobRequest(JobClient& client, const CommandFlags& flags,
                                          const JobRequest& request);

/// Waits for the job to end, prints how it ended, and adds it to `answer` as "result". Succeeds
/// only if every task did.
[[nodiscard]] CommandResult AwaitSuccess(JobClient& client, std::uint64_t job, Duration patience,
                                         boost::json::object* answer);

/// `form` with a new random request id, which makes the request repeatable.
[[nodiscard]] FormFields WithRequestId(FormFields form);
/// `form` with dry-run=true if the flags ask for it.
[[nodiscard]] FormFields WithDryRun(FormFields form, const CommandFlags& flags);

/// How many moves or tasks to list: a screenful, unless -v or -o json asks for all.
[[nodiscard]] std::size_t ListLimit(const CommandFlags& flags, std::size_t all);

[[nodiscard]] std::unexpected<CommandError> JobUsageError(std::string message);
[[nodiscard]] CommandResult CheckShardIds(const Arguments& words);

}  // namespace almanac::ctl
