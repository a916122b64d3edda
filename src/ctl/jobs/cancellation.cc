// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/cancellation.h"

#include <algorithm>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "base/text/lists.h"
#include "ctl/output/wrapped_text.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kShardsPerOutcome = 20;

/// A cancellation undoes a task until its source has been disowned, and never afterwards.
std::string OutcomeOf(const boost::json::object& task) {
  const std::string action = http::JsonText(task, "action");
  const std::string source = http::JsonText(task, "src");
  const std::string destination = http::JsonText(task, "dest");
  const std::vector<std::string> owners = http::JsonTexts(task, "owners");
  const bool has_ended = http::JsonText(task, "step") == "finished";
  const bool has_joined = has_ended && std::ranges::contains(owners, destination);
  const bool is_done = http::JsonText(task, "result") == "done";
  if (action != "move" && action != "drop") {
    if (destination.empty()) return (is_done ? "has had its " : "is left without its ") + action;
    return (has_joined ? "has a replica on " : "gets no replica on ") + destination;
  }
  if (std::ranges::contains(owners, source)) {
    return "stays on " + source + (has_joined ? ", and " + destination + " is an owner too" : "");
  }
  return (action == "move" ? "has moved from " + source + " to " + destination
                           : "is no longer on " + source) +
         ", and the cancellation does not undo that" +
         (is_done ? "" : "; the sweep deletes the old copy");
}

}  // namespace

void PrintOutcomes(const boost::json::object& job, std::ostream& out) {
  std::map<std::string, std::vector<std::string>> shards;
  for (const boost::json::object& task : http::JsonObjects(job, "tasks")) {
    if (task.contains("owners")) shards[OutcomeOf(task)].push_back(NumberText(task, "shard"));
  }
  for (const auto& [outcome, ids] : shards) {
    PrintWrapped(
        NameList("Shard", ids, kShardsPerOutcome) + (ids.size() > 1 ? ": each " : " ") + outcome,
        out);
  }
}

JsonReply PrintCancellation(JobClient& client, std::uint64_t job) {
  JsonReply whole = client.GetJob(job, "all", std::numeric_limits<std::size_t>::max());
  if (whole) PrintOutcomes(*whole, client.invocation().out());
  return whole;
}

}  // namespace almanac::ctl
