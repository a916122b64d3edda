// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl watch: prints what changes in the metadata, as it comes. Not in the original.
#include <algorithm>
#include <ostream>

#include "base/os/await.h"
#include "client/cache/snapshot_answer.h"
#include "client/cache/snapshot_cell.h"
#include "client/rpc/server_list.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/server_ring.h"
#include "ctl/output/metadata_changes.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

/// Servers hold polls. One that has died unnoticed looks the same, so after this long another one
/// is asked.
constexpr std::chrono::seconds kPollSpan{25};
constexpr std::chrono::seconds kFirstPatience{10};
constexpr std::chrono::seconds kPingPatience{5};
constexpr std::chrono::milliseconds kPause{500};

/// Follows the metadata from server to server; see client::SnapshotCell for what counts as newer.
class Watcher {
 public:
  explicit Watcher(Invocation& invocation)
      : invocation_(invocation),
        servers_(cell_, {invocation.flags().bind}),
        ring_(invocation.flags().bind) {}

  /// The first version; afterwards nothing ends it but the process.
  [[nodiscard]] CommandResult Start() {
    const auto first = Poll(kFirstPatience);
    if (!first) return NewError(Failed(invocation_, first.error()).error());
    Print(cell_.Load()->index(), {"metadata", ring_.current(), "watched", ""});
    return {};
  }

  void Step() {
    const Duration patience = failures_ == 0 ? Duration(kPollSpan) : Duration(kFirstPatience);
    const auto before = cell_.Load();
    const auto polled = Poll(patience);
    if (polled) {
      failures_ = 0;
      if (*polled == client::Installed::kReset) {
        Print(cell_.Load()->index(),
              {"metadata", ring_.current(), "replaced", "by another history"});
      }
      PrintChanges(before->public_state(), cell_.Load()->public_state());
      return;
    }
    MoveOn(polled.error());
  }

 private:
  /// An answer that is not older than what is known here; anything else is a failure of the server.
  std::expected<client::Installed, Refusal> Poll(Duration patience) {
    Question question;
    question.address = is_first_ ? kCluster : ring_.current();
    question.accepts_leaderless = true;
    question.path = "/?index=" + std::to_string(is_first_ ? 0 : cell_.Load()->index().value());
    question.patience = patience;
    question.max_response_bytes = client::kSnapshotBytesMax;
    auto response = invocation_.Send(question);
    if (!response) return std::unexpected(response.error());
    if (is_first_) ring_ = ServerRing(invocation_.flags().bind);
    auto answer = client::ParseSnapshot(*response);
    if (!answer) return std::unexpected(Refusal{200, answer.error().message, ring_.current()});
    const auto installed =
        cell_.Install(std::move(answer->cluster), invocation_.environment().clock.Now(),
                      /*is_from_member=*/true);
    if (installed == client::Installed::kOlder) {
      return std::unexpected(
          Refusal{200, "the server is behind the last index seen", ring_.current()});
    }
    if (installed == client::Installed::kOtherGroup) {
      return std::unexpected(
          Refusal{200, "the server is not a member of this cluster", ring_.current()});
    }
    servers_.LearnMembers(client::GroupOf(*response), client::MembersOf(*response));
    is_first_ = false;
    return installed;
  }

  /// Servers that live hold a poll for as long as nothing changes.
  [[nodiscard]] Sent PingIfQuiet(const Refusal& refusal) {
    if (refusal.code != ErrorCode::kTimeout) return std::unexpected(refusal);
    Question question;
    question.address = ring_.current();
    question.path = "/ping";
    question.or_expected = 204;  // To who shows no credentials.
    question.patience = kPingPatience;
    question.is_probe = true;
    return invocation_.Send(question);
  }

  /// To the next server; after each round of failures a pause, and once a warning.
  void MoveOn(const Refusal& refusal) {
    const Sent ping = PingIfQuiet(refusal);
    failures_ = ping ? 0 : failures_ + 1;
    has_failed_ = has_failed_ || !ping;
    // After any failure this may be the only reachable server. With a leader, it misses no change.
    if (has_failed_ && ping && !VotersIn(ping->headers).empty()) return;
    ring_.SetMembers(servers_.All());
    ring_.Advance();
    const auto round = static_cast<int>(ring_.size());
    if (failures_ == 0 || failures_ % round != 0) return;
    if (failures_ == 2 * round) {
      invocation_.Warn("no server responds; last error: " + refusal.node + ": " + refusal.message);
    }
    const Clock& clock = invocation_.environment().clock;
    static_cast<void>(PollUntil(clock, clock.Now() + kPause, kPause, [] { return false; }));
  }

  void PrintChanges(const model::PublicState& before, const model::PublicState& after) {
    for (const MetadataChange& change : ChangesBetween(before, after)) Print(after.index, change);
  }

  void Print(MetaIndex index, const MetadataChange& change) {
    std::ostream& out = invocation_.environment().out;
    if (invocation_.output() == Output::kJson) {
      out << JsonObject()
                 .Number("index", index.value())
                 .Text("kind", change.kind)
                 .Text("name", change.name)
                 .Text("change", change.what)
                 .TextIfAny("detail", change.detail)
                 .ToString();
    } else {
      // Names and queries may have anything in them, and are one line here all the same.
      out << PrintableText(std::to_string(index.value()) + " " + change.kind + " " + change.name +
                           " " + change.what + (change.detail.empty() ? "" : ": ") + change.detail);
    }
    out << "\n" << std::flush;
  }

  Invocation& invocation_;
  client::SnapshotCell cell_;
  client::ServerList servers_;  ///< Whom credentials may be shown to.
  ServerRing ring_;
  bool is_first_ = true;
  bool has_failed_ = false;
  int failures_ = 0;
};

CommandResult Watch(Invocation& invocation, const CommandFlags& /*flags*/,
                    const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  if (invocation.environment().end_on_interrupt) invocation.environment().end_on_interrupt();
  Watcher watcher(invocation);
  if (auto started = watcher.Start(); !started) return started;
  while (invocation.environment().out.good()) watcher.Step();
  return NewError(OperationError("cannot write to standard output").error());
}

}  // namespace

Command WatchCommand() {
  return {.name = "watch",
          .summary = "print metadata changes as they happen, until Ctrl-C",
          .run = Watch,
          .is_ours = true};
}

}  // namespace almanac::ctl
