// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// copy-shard, remove-shard and remove-data send one request, which returns when the leader's job
// has ended. Meanwhile this reports what the job does or waits for.
//
// Layer: ctl.
#include <algorithm>
#include <utility>

#include "ctl/commands.h"
#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_text.h"
#include "ctl/progress_report.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

/// The server responds when it has moved the data, which may have any size.
constexpr std::chrono::hours kMovePatience{24};
/// A person hears of a wait sooner than a log does.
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
                 .may_draw_bar = false}) {}

  void Observe() {
    if (!report_.is_due()) return;
    const bool is_copy = change_.path == "/copy-shard";
    for (const boost::json::object& listed : JsonObjects(Get("/jobs"), "jobs")) {
      if (http::JsonText(listed, "kind") != (is_copy ? "copy" : "remove") ||
          !http::JsonText(listed, "finished").empty()) {
        continue;
      }
      const auto job = Get("/jobs?id=" + NumberText(listed, "id") + "&limit=1");
      const auto tasks = JsonObjects(job, "tasks");
      if (!tasks.empty() && IsOurs(tasks.front())) return report_.Show(ProgressOfJob(job));
    }
  }

 private:
  /// One job at a time works on a shard, and remove-data does not start beside a job of its node.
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
    const Answer answer = invocation_.Ask(question);
    // The reference has no jobs, and a user may lack the right to see them.
    is_refused_ = !answer && answer.error().status / 100 == 4;
    boost::json::error_code error;
    boost::json::value value = boost::json::parse(answer.value_or(""), error);
    return value.is_object() ? std::move(value.get_object()) : boost::json::object();
  }

  Invocation& invocation_;
  const Question& change_;
  ProgressReport report_;
  bool is_refused_ = false;
};

}  // namespace

Answer PostShardChange(Invocation& invocation, const std::string& server, std::string path,
                       FormFields form) {
  Question question{"POST", server, std::move(path), std::move(form), 204, kMovePatience};
  question.always_warns = true;
  ChangeObserver observer(invocation, question);
  if (invocation.output() == Output::kText)
    question.meanwhile = [&observer] { observer.Observe(); };
  return invocation.Ask(question);
}

}  // namespace almanac::ctl
