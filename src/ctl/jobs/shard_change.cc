// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/shard_change.h"

#include <algorithm>
#include <utility>

#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_text.h"
#include "ctl/output/progress_report.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

/// The server responds when it has moved the data, which may have any size.
constexpr std::chrono::hours kMovePatience{24};
/// The delay of the first line of progress on a terminal. A log gets it later.
constexpr std::chrono::seconds kSilenceOnTerminal{3};

class ChangeObserver {
 public:
  ChangeObserver(Invocation& invocation, const Question& change)
      : invocation_(invocation),
        change_(change),
        report_(invocation,
                {.uses_stderr = true,
                 .first_line_after =
                     invocation.environment().has_reader ? kSilenceOnTerminal : kProgressLinePause,
                 // A bar would cut off the cause of a wait.
                 .may_draw_bar = false}),
        note_(invocation, DescribeInterrupt("")) {}

  void Observe() {
    const bool is_copy = change_.path == "/copy-shard";
    for (const boost::json::object& listed : http::JsonObjects(Get("/jobs"), "jobs")) {
      if (http::JsonText(listed, "kind") != (is_copy ? "copy" : "remove") ||
          !http::JsonText(listed, "finished").empty()) {
        continue;
      }
      const auto job = Get("/jobs?id=" + NumberText(listed, "id") + "&limit=1");
      const auto tasks = http::JsonObjects(job, "tasks");
      if (tasks.empty() || !IsOurs(tasks.front())) continue;
      note_.Set(DescribeInterrupt(NumberText(listed, "id")));
      return report_.Show(ProgressOfJob(job));
    }
    note_.Set(DescribeInterrupt(""));
  }

 private:
  /// `job` is empty while none is known: the server may be before it, after it, or need none.
  [[nodiscard]] std::string DescribeInterrupt(const std::string& job) const {
    const std::string text = change_.path.substr(1) + " continues on the server";
    if (change_.is_forced()) return text + ", and no command stops it";
    const char* wipe = change_.path == "/remove-data" ? ", and then wipes the node" : "";
    if (!job.empty()) {
      return text + wipe + "; to stop it, run: " + invocation_.RunHere("jobs cancel " + job);
    }
    return text + wipe +
           "; while it has a job, `jobs cancel <jobID>` stops it; to find that, run: " +
           invocation_.RunHere("jobs");
  }

  /// Whether the task belongs to this request. Its shard or node identifies it: only one job works
  /// on a shard, and remove-data does not start while a job works on its node.
  [[nodiscard]] bool IsOurs(const boost::json::object& task) const {
    return std::ranges::any_of(change_.form, [&task](const auto& field) {
      return (field.first == "shard" && field.second == NumberText(task, "shard")) ||
             (field.first == "addr" && field.second == http::JsonText(task, "src"));
    });
  }

  /// Empty after any failure, which must not disturb the change.
  [[nodiscard]] boost::json::object Get(std::string path) {
    if (is_refused_) return {};
    Question question = ProbeQuestion(change_.address, std::move(path));
    question.waits_for_start = false;
    question.is_poll = true;
    const Answer answer = invocation_.Ask(question);
    // The reference has no jobs, and a user may lack the right to see them.
    is_refused_ = !answer && answer.error().status / 100 == 4;
    return http::ParseJsonObject(answer.value_or(""));
  }

  Invocation& invocation_;
  const Question& change_;
  ProgressReport report_;
  InterruptNote note_;
  bool is_refused_ = false;
};

/// Whether the node has left the metadata although its removal failed, as happens when the node
/// cannot be told to leave. Without a leader the list of nodes is empty, which proves nothing.
bool IsOut(Invocation& invocation, const Refusal& refusal, const std::string& address) {
  if (refusal.status != 500) return false;
  const auto survey = Look(invocation, refusal.node);
  return survey && !survey->cluster.meta.empty() && survey->FindData(address) == nullptr;
}

}  // namespace

Answer PostShardChange(Invocation& invocation, const std::string& server, std::string path,
                       FormFields form) {
  Question question{"POST", server, std::move(path), std::move(form), 204, kMovePatience};
  question.always_warns = true;
  question.awaits_leader = true;
  ChangeObserver observer(invocation, question);
  question.meanwhile = [&observer] { observer.Observe(); };
  return invocation.Ask(question);
}

std::unexpected<CommandError> FailedToRemoveData(Invocation& invocation, const Refusal& refusal,
                                                 const std::string& address) {
  if (!IsOut(invocation, refusal, address)) return Failed(invocation, refusal);
  Refusal removed = refusal;
  removed.message =
      "data node " + address +
      " was removed from the cluster, but did not delete its data: " + refusal.message;
  return Failed(invocation, removed,
                "do not repeat the removal yet; the node may hold points that no other node has, "
                "such as writes that it has not delivered: "
                "start it, then run add-data and remove-data to merge them, or else clear its "
                "directories before you reuse it");
}

}  // namespace almanac::ctl
