// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl restore -meta-only-overwrite-force: replaces the metadata of a running cluster with a
// backup. It uses only requests that both Almanac and the reference serve.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <set>
#include <utility>

#include "backup/restore/restore_plan.h"
#include "base/check.h"
#include "base/os/await.h"
#include "client/cache/snapshot_answer.h"
#include "ctl/backup/location.h"
#include "ctl/commands.h"
#include "ctl/connection/current_metadata.h"
#include "ctl/output/table.h"
#include "ctl/restore/absent_copies.h"
#include "ctl/restore/command.h"
#include "ctl/restore/losses.h"
#include "http/url.h"
#include "model/commands.h"
#include "wire/backup_codec.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::ctl {
namespace {

/// For an election after the servers have started, and for followers to apply the restore.
constexpr std::chrono::seconds kRestoreWait{30};
constexpr std::chrono::milliseconds kRestorePollInterval{100};
constexpr std::chrono::seconds kRestoreProbeTimeout{3};
/// A dry run and -o json list every loss.
constexpr std::size_t kLossesListedPerKind = 10;

std::unexpected<CommandError> NotRestored(const std::string& reason, std::string next = "") {
  return std::unexpected(CommandError{false, reason + "; nothing was restored", std::move(next)});
}

/// Whether the extras hold roles or accounts. A restore then clears those before it writes the
/// metadata, which raises the Index by one more.
bool HasAccess(std::string_view extras) {
  const auto commands = wire::DecodeBackupExtras(extras);
  return commands && std::ranges::any_of(*commands, [](const model::Command& command) {
           const auto* access = std::get_if<model::RestoreAccess>(&command);
           return access != nullptr && !(access->accounts.empty() && access->roles.empty());
         });
}

/// The encoded extras, divided into the parts that a restore reports separately.
struct ComparedExtras {
  std::string labels_and_roles;
  model::PlacementRules rules;  ///< Only what an operator has set.
};

ComparedExtras ForComparison(const std::string& extras) {
  auto commands = wire::DecodeBackupExtras(extras);
  if (!commands) return {extras, {}};
  model::PlacementRules rules;
  for (model::Command& command : *commands) {
    auto* placement = std::get_if<model::RestorePlacement>(&command);
    if (placement != nullptr) rules = std::exchange(placement->rules, {});
  }
  rules.EditEach([](model::DatabaseHomes& each) {
    each = {.database = each.database,
            .rule = each.rule,
            .min_replicas = each.is_inherited ? 0 : each.min_replicas};
  });
  rules.default_rule = model::PlacementRule::kUnset;
  if (rules.min_replicas == model::kDefaultMinReplicas) rules.min_replicas = 0;
  return {wire::EncodeBackupExtras(*commands), std::move(rules)};
}

/// One run of the command, from the first read of the cluster on.
class RestoreRun {
 public:
  RestoreRun(Invocation& invocation, const CommandFlags& flags, wire::Backup backup)
      : invocation_(invocation),
        flags_(flags),
        backup_(std::move(backup.state)),
        saved_extras_(std::move(backup.extras)) {}

  CommandResult Run() {
    if (auto read = ReadLive(); !read) return read;
    ListCopies();
    Plan();
    if (live_.is_almanac) {
      const Status fits = wire::CheckFitsLog(
          {backup::RestoredState(live_.state, kept_.state), extra_commands_}, "the backup");
      if (!fits) return NotRestored(fits.error().message);
    }
    static_cast<void>(ListNewLosses());
    if (losses_.empty()) invocation_.out() << Verb() << "drop nothing from the running cluster\n";
    PrintSummary();
    if (flags_.dry_run) {
      invocation_.out() << "Dry run: nothing was restored\n";
      invocation_.SetAnswer(JsonObject()
                                .Text("command", "restore")
                                .Flag("dry_run", true)
                                .Texts("would", losses_)
                                .Put("summary", SummaryJson())
                                .Texts("against", {})
                                .ToString());
      return {};
    }
    if (!flags_.yes &&
        !invocation_.Confirm("Overwrite the metadata of the cluster at " + live_.server + "?")) {
      return NotRestored("not confirmed");
    }
    if (!flags_.yes) ListCopies();
    // After the listing, so that the owners that a job has changed meanwhile are kept.
    if (auto read = ReadLiveAgain(); !read) return read;
    Plan();
    if (ListNewLosses() && !flags_.yes) {
      return NotRestored("the metadata changed after the listing",
                         "run the command again, and review the new list");
    }
    return Write();
  }

 private:
  /// With -y the listed changes follow without a prompt.
  [[nodiscard]] const char* Verb() const {
    return flags_.yes && !flags_.dry_run ? "Will " : "Would ";
  }

  [[nodiscard]] bool Poll(const std::function<bool()>& is_done) {
    const Clock& clock = invocation_.environment().clock;
    const Duration timeout = invocation_.flags().timeout;
    return PollUntil(clock, clock.Now() + (timeout > Duration::zero() ? timeout : kRestoreWait),
                     kRestorePollInterval, is_done);
  }

  /// Waits for a leader. Until it has one, Almanac responds with 503, and the reference with 400
  /// if it requires authentication, because it has not loaded its users yet.
  CommandResult ReadLive() {
    std::expected<CurrentMetadata, CommandError> read;
    static_cast<void>(Poll([&] {
      read = ReadCurrentMetadata(invocation_);
      return read ? read->is_confirmed : read.error().status != 503 && read.error().status != 400;
    }));
    if (!read) return std::unexpected(read.error());
    if (!read->is_confirmed) {
      return NotRestored(read->server + " knows no leader",
                         "start a majority of the meta servers, or form the cluster with add-meta");
    }
    live_ = std::move(*read);
    auto extras = ReadBackupExtras(invocation_, live_);
    if (!extras) return std::unexpected(extras.error());
    live_extras_ = std::move(*extras);
    return {};
  }

  /// The reference has no read barrier. A command that changes nothing takes its place: when it
  /// returns, the leader has replayed its log, and the next command gets the next Index.
  CommandResult ReadLiveAgain() {
    if (!live_.is_almanac) {
      if (const auto passed = Execute(model::UpdateNode{}); !passed) {
        return NotRestored(passed.error().message, passed.error().next);
      }
    }
    return ReadLive();
  }

  /// Finds the owners that lack their copies. It asks the data nodes only if owners or nodes have
  /// changed since the backup.
  void ListCopies() {
    const backup::KeptOwners most = backup::KeepPresentOwners(live_.state, backup_, {});
    if (most.shards > 0 || !most.nodes.empty()) absent_ = ReadAbsentCopies(invocation_, live_);
  }

  void Plan() {
    kept_ = backup::KeepPresentOwners(live_.state, backup_, absent_);
    const auto live_extras = wire::DecodeBackupExtras(live_extras_);
    extra_commands_ = live_extras
                          ? backup::RestoredExtras(saved_extras_, *live_extras, backup_, kept_)
                          : saved_extras_;
    extras_ = wire::EncodeBackupExtras(extra_commands_);
  }

  /// The list must precede the prompt, which -o json writes to standard error.
  [[nodiscard]] std::ostream& ListStream() const {
    const bool prompts_on_stderr =
        invocation_.output() == Output::kJson && !flags_.yes && !flags_.dry_run;
    return prompts_on_stderr ? invocation_.environment().err : invocation_.out();
  }

  /// Prints the losses that are new since the last call, and returns whether there are any.
  [[nodiscard]] bool ListNewLosses() {
    const std::set<std::string> listed(losses_.begin(), losses_.end());
    std::vector<RestoreLoss> losses = RestoreLosses(live_.state, kept_.state);
    const ComparedExtras live = ForComparison(live_extras_);
    const ComparedExtras saved = ForComparison(extras_);
    if (live.rules != model::PlacementRules() && live.rules != saved.rules) {
      losses.push_back(
          {"placement rules replaced", "replace the placement rules with those of the backup"});
    }
    if (!live.labels_and_roles.empty() && live.labels_and_roles != saved.labels_and_roles) {
      losses.push_back({"node labels and roles replaced",
                        "replace the node labels and roles with those of the backup"});
    }
    summary_ = SummarizeRestore(live_.state, kept_, losses);
    losses_.clear();
    std::map<std::string, std::size_t> counts;
    std::size_t omitted = 0;
    for (const RestoreLoss& loss : losses) {
      losses_.push_back(loss.text);
      if (listed.contains(loss.text)) continue;
      if (++counts[loss.kind] > kLossesListedPerKind && !flags_.dry_run) {
        ++omitted;
      } else {
        ListStream() << Verb() << PrintableText(loss.text) << "\n";
      }
    }
    if (omitted > 0) ListStream() << "... and " << omitted << " more; -dry-run lists all\n";
    return !counts.empty();
  }

  void PrintSummary() const {
    if (!summary_.empty()) ListStream() << "Summary:\n";
    for (const auto& [kind, count] : summary_)
      ListStream() << "  " << kind << ": " << count << "\n";
  }

  [[nodiscard]] boost::json::object SummaryJson() const {
    JsonObject object;
    for (const auto& [kind, count] : summary_) object.Number(kind, count);
    return object.json();
  }

  /// The Index after the command.
  std::expected<MetaIndex, CommandError> Execute(const model::Command& command) {
    return Post("/execute", wire::EncodeCommand(command));
  }

  std::expected<MetaIndex, CommandError> Post(std::string path, std::string request) {
    Question question;
    question.method = "POST";
    question.address = live_.address();
    question.path = std::move(path);
    question.body = std::move(request);
    const std::string check = "the command may have been applied; run the restore again";
    const auto body = invocation_.Ask(question);
    if (!body) {
      const bool is_unknown = body.error().status == 0 || body.error().status >= 500;
      return Failed(invocation_, body.error(), is_unknown ? check : "");
    }
    const auto response = wire::DecodeResponse(*body);
    const std::optional<MetaIndex> index =
        response && !response->error ? response->index : std::nullopt;
    if (index) return *index;
    const std::string cause =
        response ? response->error.value_or("the response has no Index") : response.error().message;
    return std::unexpected(CommandError{false, live_.server + ": " + cause, check});
  }

  CommandResult Write() {
    const auto state =
        std::make_shared<const model::PublicState>(backup::RestoredState(live_.state, kept_.state));
    // One request for both, because the restore may change the caller's password.
    const bool has_extras = live_.is_almanac && !(extras_.empty() && live_extras_.empty());
    const auto index = has_extras ? Post("/restore", extras_ + wire::EncodeData(*state))
                                  : Execute(model::SetData{state});
    if (index && !live_.is_almanac && !ForComparison(extras_).labels_and_roles.empty()) {
      invocation_.Warn("node labels and roles were not restored, because " + live_.server +
                       " is not an Almanac server");
    }
    if (!index) return std::unexpected(index.error());
    invocation_.Report("Restored the metadata at Index " + std::to_string(index->value()),
                       JsonObject()
                           .Number("index", index->value())
                           .Texts("changes", losses_)
                           .Put("summary", SummaryJson()));
    const MetaIndex before = HasAccess(live_extras_) ? live_.state.index.Next() : live_.state.index;
    if (*index > before.Next()) {
      invocation_.Warn(
          "other clients sent commands during the restore; their changes may be overwritten, "
          "although they are not listed");
    }
    if (backup_.index > *index) {
      invocation_.Warn("the backup has a higher Index (" + std::to_string(backup_.index.value()) +
                       "); restart every data node that has run since the backup was taken");
    }
    return AwaitFollowers(*index);
  }

  /// Nothing if the server does not respond.
  std::optional<MetaIndex> IndexAt(const std::string& server) {
    if (!http::ParseHostPort(server)) return std::nullopt;
    // The restore may have changed the caller's password. Almanac and the reference both send their
    // Index with a refusal too.
    Question question;
    question.address = server;
    // The reference's /status can deadlock a server that is applying commands.
    question.path = live_.is_almanac ? "/status" : "/ping";
    question.is_probe = true;
    question.patience = kRestoreProbeTimeout;
    question.or_expected = backup_.users.summary().admin_count > 0 ? 401 : 400;
    const auto response = invocation_.Send(question);
    if (response) return client::IndexOf(*response).value_or(MetaIndex());
    return response.error().status == 0 ? std::nullopt : std::optional(MetaIndex());
  }

  /// A data node that starts reads from any meta server, so each must have the restored metadata.
  CommandResult AwaitFollowers(MetaIndex index) {
    std::set<std::string> behind;
    for (const model::Node& node : live_.state.meta_nodes->nodes) behind.insert(node.http_address);
    const bool have_applied = Poll([&] {
      std::erase_if(behind, [&](const std::string& server) {
        const std::optional<MetaIndex> applied = IndexAt(server);
        if (applied) return *applied >= index;
        invocation_.Warn(server +
                         " does not respond; keep data nodes away from it until it has caught up");
        return true;
      });
      return behind.empty();
    });
    if (have_applied) return {};
    return std::unexpected(CommandError{
        false, "the metadata was restored, but " + *behind.begin() + " has not applied it yet",
        "keep data nodes away from that server until it has caught up"});
  }

  Invocation& invocation_;
  const CommandFlags& flags_;
  const model::PublicState backup_;
  const std::vector<model::Command> saved_extras_;
  backup::AbsentCopies absent_;
  backup::KeptOwners kept_;  ///< What is written, as are the next two.
  std::vector<model::Command> extra_commands_;
  std::string extras_;  ///< Encoded, as is live_extras_.
  std::string live_extras_;
  CurrentMetadata live_;
  std::vector<std::string> losses_;
  std::map<std::string, std::size_t> summary_;
};

}  // namespace

CommandResult RestoreMetadata(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"the backup file is required"}); !taken) return taken;
  if (auto checked = CheckMetadataRestoreFlags(flags); !checked) return checked;
  CHECK(invocation.environment().files != nullptr);
  auto backup = ReadMetadataBackup(invocation, arguments[0]);
  if (!backup && backup.error().is_usage) return std::unexpected(backup.error());
  if (!backup) return NotRestored(backup.error().message, backup.error().next);
  return RestoreRun(invocation, flags, std::move(*backup)).Run();
}

}  // namespace almanac::ctl
