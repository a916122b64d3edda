// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl maintenance start|end: takes a node out of service for a reboot, and back into it.
// The leader decides each step in POST /maintenance. This command repeats a step until it succeeds,
// and enforces the timeout and the delays.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/go/go_duration.h"
#include "base/os/await.h"
#include "base/os/waiting.h"
#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "ctl/command_line/own_flags.h"
#include "ctl/commands/definitions.h"
#include "ctl/dry_run/plans.h"
#include "ctl/jobs/job_client.h"
#include "ctl/output/progress_report.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

/// The pause between requests. Each one reads the statistics of every data node, so they must not
/// be more frequent.
constexpr std::chrono::seconds kMaintenanceStepPause{1};
/// A data node removes delivered handoff queues every `purge-interval`, which is 1m by default.
constexpr std::chrono::seconds kQueueRemovalWaitMax{75};
constexpr std::chrono::seconds kQueueRemovalPause{3};
/// How long a request is retried without a leader. This is enough for several elections.
constexpr std::chrono::seconds kMaintenanceLeaderTimeout{15};
constexpr Duration kMaintenanceLifetimeByDefault = std::chrono::hours(1);
/// POST /maintenance refuses to put a node in maintenance for longer than this.
constexpr Duration kMaintenanceLifetimeMax = std::chrono::hours(7 * 24);

struct MaintenanceFlags {
  Duration wait = std::chrono::minutes(10);
  Duration given_lifetime = Duration::min();  ///< It keeps this value if -for is absent.
  Duration delay = std::chrono::seconds(10);
  bool force = false;
  bool dry_run = false;

  [[nodiscard]] bool has_lifetime() const { return given_lifetime != Duration::min(); }
  [[nodiscard]] Duration lifetime() const {
    return has_lifetime() ? given_lifetime : kMaintenanceLifetimeByDefault;
  }
};

/// The texts of the obstacles or the outages in a response.
std::vector<std::string> TextsIn(const boost::json::object& step, std::string_view key) {
  const std::vector<boost::json::object> items = http::JsonObjects(step, key);
  std::vector<std::string> texts;
  texts.reserve(items.size());
  for (const boost::json::object& item : items) texts.push_back(http::JsonText(item, "text"));
  return texts;
}

bool HasObstacleWithFlag(const boost::json::object& step, std::string_view flag) {
  return std::ranges::any_of(http::JsonObjects(step, "obstacles"),
                             [flag](const auto& each) { return http::JsonFlag(each, flag); });
}

bool IsDataNodeStep(const boost::json::object& step) {
  return http::JsonText(step, "type") == "data";
}

std::string DescribeStepNode(const boost::json::object& step) {
  return (IsDataNodeStep(step) ? "data node " : "meta node ") + http::JsonText(step, "address");
}

class MaintenanceRun {
 public:
  MaintenanceRun(Invocation& invocation, const MaintenanceFlags& flags, std::string node)
      : invocation_(invocation),
        clock_(invocation.environment().clock),
        flags_(flags),
        node_(std::move(node)) {}

  CommandResult Start() {
    const JsonReply before = Send("start", /*is_dry_run=*/true);
    if (!before) return std::unexpected(before.error());
    if (flags_.dry_run) return PrintStartPlan(*before);
    const InterruptNote note(
        invocation_, node_ + " may be in maintenance, but must not stop yet; to end that, run: " +
                         invocation_.RunHere("maintenance end " + ShellWord(node_)));
    JsonReply step = Await("start");
    const bool may_be_in_maintenance = step || !is_refused_;
    if (step) {
      WaitForLoadBalancers(*step, "load balancers to take it out");
      if (IsDataNodeStep(*step)) AwaitQueueRemoval();
      step = Await("confirm");
    }
    if (!step) {
      // Undo only a maintenance that this run began. If an earlier run began it, the node may
      // already be stopped, and must stay in maintenance.
      if (may_be_in_maintenance && !before->contains("until")) EndAtOnce(&step.error());
      return std::unexpected(step.error());
    }
    const std::vector<std::string> outages = TextsIn(*step, "outages");
    for (const std::string& outage : outages) {
      invocation_.out() << "OUTAGE: " << PrintableText(outage) << "\n";
    }
    for (const std::string& warning : TextsIn(*step, "warnings")) {
      invocation_.Warn(warning);
    }
    if (step->contains("removable-queues")) {
      invocation_.Warn(
          "the node has not removed its delivered handoff queues, so after a restart its first "
          "write to each of their shards can get 500; see "
          "docs/data_nodes.md#a-delivered-handoff-queue-can-outlast-a-restart");
    }
    const std::string until = http::JsonText(*step, "until");
    invocation_.Report("You may stop " + DescribeStepNode(*step) + "; it is in maintenance until " +
                           until.substr(0, until.find_first_of(".Z")) + "Z",
                       FieldsOf(*step).Text("until", until).Texts("outages", outages));
    return {};
  }

  CommandResult End() {
    JsonReply step = flags_.dry_run ? Send("end", /*is_dry_run=*/true) : Await("end");
    if (!step) {
      if (is_marked_) EndAtOnce(&step.error());
      return std::unexpected(step.error());
    }
    if (flags_.dry_run) {
      return PrintPlan(invocation_, "maintenance",
                       {{"end the maintenance of " + PrintableText(DescribeStepNode(*step))},
                        TextsIn(*step, "obstacles")});
    }
    WaitForLoadBalancers(*step, "load balancers to take it back");
    const std::vector<std::string> warnings = TextsIn(*step, "warnings");
    for (const std::string& warning : warnings) invocation_.Warn(warning);
    invocation_.Report("Maintenance has ended: " + DescribeStepNode(*step) +
                           (warnings.empty() ? " is ready" : " is back, with a warning"),
                       FieldsOf(*step));
    return {};
  }

 private:
  static JsonObject FieldsOf(const boost::json::object& step) {
    return JsonObject()
        .Number("id", http::JsonNumber(step, "id"))
        .Text("type", http::JsonText(step, "type"))
        .Text("address", http::JsonText(step, "address"));
  }

  JsonReply Send(const std::string& action, bool is_dry_run = false, bool is_when_ready = true) {
    FormFields form = {{"action", action},
                       {"node", node_},
                       {"for", FormatGoDuration(flags_.lifetime())},
                       {"force", flags_.force ? "true" : "false"},
                       {"dry-run", is_dry_run ? "true" : "false"}};
    if (action == "end" && is_when_ready) form.emplace_back("when-ready", "true");
    const Answer answer =
        invocation_.Ask(Repeatable({"POST", "", "/maintenance", form}, kMaintenanceLeaderTimeout));
    is_leaderless_ = !answer && answer.error().is_outage() && !answer.error().is_wrong_port;
    if (!answer) {
      const Refusal& refusal = answer.error();
      if ((refusal.status == 400 && refusal.kind != http::ErrorKind::kNoAdminUser) ||
          refusal.status == 409) {
        return std::unexpected(ExplainedError(refusal));
      }
      return Failed(invocation_, refusal);
    }
    boost::json::error_code error;
    boost::json::value value = boost::json::parse(*answer, error);
    // A response that lacks the list must not be mistaken for one without obstacles.
    if (!value.is_object() || !value.get_object().contains("obstacles")) {
      return OperationError("the response is not that of POST /maintenance");
    }
    return std::move(value.get_object());
  }

  /// Repeats the step until it has no obstacle, or until -wait has passed.
  JsonReply Await(const std::string& action) {
    ProgressReport report(invocation_, {.first_line_after = {}, .may_draw_bar = false});
    JsonReply step;
    std::string obstacles;
    const auto is_over = [&] {
      step = Send(action);
      if (step) is_marked_ = step->contains("until");
      obstacles = step ? FormatList(TextsIn(*step, "obstacles"), "; ") : step.error().message;
      if (step ? obstacles.empty() || HasObstacleWithFlag(*step, "permanent") : !is_leaderless_) {
        return true;
      }
      if (flags_.wait > Duration()) report.Show({.text = "Waiting: " + obstacles});
      return false;
    };
    const Instant now = clock_.Now();
    const bool is_in_time = PollUntil(clock_, now + std::min(flags_.wait, Instant::max() - now),
                                      kMaintenanceStepPause, is_over);
    is_refused_ = step && !obstacles.empty() && !step->contains("until");
    if (!step || obstacles.empty()) return step;
    // A gap in the results of continuous queries can be recomputed, so it prevents no stop.
    if (std::ranges::all_of(http::JsonObjects(*step, "obstacles"), [](const auto& each) {
          return http::JsonText(each, "code") == "continuous-queries";
        })) {
      invocation_.Warn(obstacles + "; its stop can leave a gap in their results");
      return step;
    }
    CommandError error{false, action == "end" ? "" : DescribeStepNode(*step) + " must not stop: ",
                       "see: " + invocation_.RunHere("status")};
    error.message += obstacles;
    if (!is_in_time && flags_.wait > Duration()) {
      error.message += " (waited " + FormatGoDuration(flags_.wait) + ")";
    }
    // Suggest -force only for permanent obstacles. It also overrides temporary ones, but waiting
    // avoids their outage.
    const bool needs_force =
        std::ranges::all_of(http::JsonObjects(*step, "obstacles"), [](const auto& each) {
          return http::JsonFlag(each, "needs-force") && http::JsonFlag(each, "permanent");
        });
    if (needs_force) error.next = "to accept the outage, add -force";
    return std::unexpected(std::move(error));
  }

  /// Never fails: a remaining queue loses no point, and the confirmation reports any other problem.
  void AwaitQueueRemoval() {
    const Duration wait = std::min<Duration>(
        {flags_.wait, kQueueRemovalWaitMax, (flags_.lifetime() - flags_.delay) / 2});
    if (wait == Duration()) return;
    ProgressReport report(invocation_, {.first_line_after = {}, .may_draw_bar = false});
    static_cast<void>(PollUntil(clock_, clock_.Now() + wait, kQueueRemovalPause, [&] {
      const JsonReply step = Send("confirm", /*is_dry_run=*/true);
      if (!step || !step->contains("removable-queues")) return true;
      report.Show({.text = "Waiting: " + http::JsonText(*step, "address") +
                           " has not removed its handoff queues yet; that can take a minute"});
      return false;
    }));
  }

  /// Waits for -delay so that load balancers notice the change. Only data nodes are behind them.
  void WaitForLoadBalancers(const boost::json::object& step, std::string_view purpose) {
    if (!IsDataNodeStep(step) || flags_.delay == Duration()) return;
    invocation_.out() << "Waiting " << FormatGoDuration(flags_.delay) << " for " << purpose
                      << std::endl;
    SleepFor(clock_, flags_.delay);
  }

  void EndAtOnce(CommandError* error) {
    if (Send("end", /*is_dry_run=*/false, /*is_when_ready=*/false)) return;
    error->next = "the node may remain in maintenance; run: " +
                  invocation_.RunHere("maintenance end " + ShellWord(node_));
  }

  CommandResult PrintStartPlan(const boost::json::object& step) {
    Plan plan{{"put " + PrintableText(DescribeStepNode(step)) + " in maintenance for " +
               FormatGoDuration(flags_.lifetime())},
              TextsIn(step, "obstacles")};
    for (std::string& problem : plan.against) problem = PrintableText(problem);
    for (const std::string& outage : TextsIn(step, "outages")) {
      plan.would.push_back("accept that " + PrintableText(outage));
    }
    for (const std::string& warning : TextsIn(step, "warnings")) invocation_.Warn(warning);
    return PrintPlan(invocation_, "maintenance", plan);
  }

  Invocation& invocation_;
  const Clock& clock_;
  const MaintenanceFlags& flags_;
  const std::string node_;
  bool is_leaderless_ = false;  ///< The last request failed for lack of a leader.
  /// The last wait ended with obstacles, and the node is not in maintenance.
  bool is_refused_ = false;
  bool is_marked_ = false;  ///< The last response in a wait showed the node in maintenance.
};

CommandResult CheckMaintenanceUsage(const MaintenanceFlags& flags, const Arguments& arguments) {
  if (arguments.size() != 2 || (arguments[0] != "start" && arguments[0] != "end")) {
    return UsageError(
        "expected start or end, and the TCP address of a data node, the HTTP address of a meta "
        "node, or an id");
  }
  if (flags.wait < Duration() || flags.delay < Duration()) {
    return UsageError("-wait and -delay must not be negative");
  }
  if (arguments[0] == "end") {
    if (flags.force) return UsageError("-force is only for start");
    if (flags.has_lifetime()) return UsageError("-for is only for start");
    return {};
  }
  if (flags.lifetime() <= flags.delay) return UsageError("-for must be longer than -delay");
  if (flags.lifetime() > kMaintenanceLifetimeMax) {
    return UsageError("-for must be at most " + FormatGoDuration(kMaintenanceLifetimeMax));
  }
  return {};
}

CommandResult RunMaintenance(Invocation& invocation, const CommandFlags& flags,
                             const Arguments& arguments) {
  const auto& own = OwnFlags<MaintenanceFlags>(flags);
  const CommandResult done = CheckMaintenanceUsage(own, arguments).and_then([&] {
    MaintenanceRun run(invocation, own, arguments[1]);
    return arguments[0] == "start" ? run.Start() : run.End();
  });
  return done ? done : CommandResult(NewError(done.error()));
}

}  // namespace

Command MaintenanceCommand() {
  return {
      .name = "maintenance",
      .arguments = "start|end <node>",
      .summary = "wait until a node may stop, or until it is back in service",
      .flags = {{"wait", "duration", "give up a wait after this time (default 10m)",
                 OwnFlag<&MaintenanceFlags::wait>},
                {"for", "duration", "the maintenance expires after this time (default 1h)",
                 OwnFlag<&MaintenanceFlags::given_lifetime>},
                {"delay", "duration", "the time that load balancers need (default 10s)",
                 OwnFlag<&MaintenanceFlags::delay>},
                {"force", "", "accept an outage of unreplicated shards, or of the quorum",
                 OwnFlag<&MaintenanceFlags::force>},
                {"dry-run", "", "show the plan and change nothing; exit 1 if there are problems",
                 OwnFlag<&MaintenanceFlags::dry_run>}},
      .run = RunMaintenance,
      .is_ours = true};
}

}  // namespace almanac::ctl
