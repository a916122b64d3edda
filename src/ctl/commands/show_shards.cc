// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl show-shards: every shard and who owns it; with -v, what the owners say of it. A long
// list passes through a temporary file, so it needs constant memory and no reader that keeps up.
#include <algorithm>
#include <array>
#include <ostream>
#include <sstream>
#include <string>
#include <utility>

#include "base/go/go_time.h"
#include "base/text/utf8.h"
#include "ctl/commands/census.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/shard_reader.h"
#include "ctl/json_answers.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/spool.h"
#include "ctl/output/table.h"
#include "ctl/survey.h"
#include "http/form.h"
#include "http/url.h"

namespace almanac::ctl {
namespace {

/// Output is held in memory up to this size, some 50,000 shards, and is aligned piece by piece.
constexpr std::size_t kHeldOutputBytes = 8 * limits::kMiB;

/// The form of nearly every time in the list, which needs no parsing.
bool IsWholeUtcSeconds(std::string_view text) {
  return text.size() == std::string_view(kGoZeroTime).size() && text.ends_with('Z');
}

/// In UTC, with fractions of a second or without; what is no time stays as it came.
std::string UtcText(const std::string& text, bool with_fraction) {
  if (IsWholeUtcSeconds(text)) return text;
  const auto parsed = ParseGoTime(text);
  if (!parsed) return text;
  if (!*parsed) return kGoZeroTime;
  // What is in UTC already may lie beyond what WallTime holds.
  const std::string utc = text.ends_with('Z') ? text : FormatGoTime(**parsed);
  return with_fraction || utc.find('.') == std::string::npos ? utc
                                                             : utc.substr(0, utc.find('.')) + "Z";
}

bool IsUnset(const std::string& text) {
  if (IsWholeUtcSeconds(text)) return text == kGoZeroTime;
  const auto parsed = ParseGoTime(text);
  return parsed && !*parsed;
}

/// A group that was cut short ends then; the star says so.
std::string EndText(const ShownShard& shard) {
  if (IsUnset(shard.truncated_at)) return UtcText(shard.end_time, false);
  return UtcText(shard.truncated_at, true) + "*";
}

void SetOwnersText(const ShownShard& shard, bool verbose, std::string& out) {
  out = "[";
  for (const ShownOwner& owner : shard.owners) {
    out += out.size() == 1 ? "{ID:" : " {ID:";
    out.append(std::to_string(owner.id)).append(" TCPAddr:").append(owner.tcp_address);
    if (verbose) {
      out += " State:" + owner.state + " LastModified:" + UtcText(owner.last_modified, true) +
             " Size:" + std::to_string(owner.size_bytes) +
             " Err:" + (owner.error.empty() ? "nil" : owner.error);
    }
    out += "}";
  }
  out += "]";
}

std::string ShardsPath(const CommandFlags& flags) {
  std::string query = flags.verbose ? "&verbose=true&failures=true" : "";
  if (!flags.database.empty()) query += "&db=" + http::Escape(flags.database);
  if (!flags.shards_policy.empty()) query += "&rp=" + http::Escape(flags.shards_policy);
  if (!flags.shards_node.empty()) query += "&node=" + http::Escape(flags.shards_node);
  return query.empty() ? "/show-shards" : "/show-shards?" + query.substr(1);
}

/// `name` as JSON carries it: with U+FFFD for each byte that is not UTF-8.
std::string AsListed(std::string_view name) {
  std::string listed;
  while (!name.empty()) {
    const std::size_t bytes = Utf8CharacterBytes(name);
    listed += bytes == 0 ? "\xEF\xBF\xBD" : name.substr(0, bytes);
    name.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  return listed;
}

bool PassesFilters(const ShownShard& shard, const CommandFlags& flags) {
  const auto is_wanted = [&](const ShownOwner& owner) {
    return owner.tcp_address == flags.shards_node || std::to_string(owner.id) == flags.shards_node;
  };
  return (flags.database.empty() || shard.database == AsListed(flags.database)) &&
         (flags.shards_policy.empty() || shard.retention_policy == AsListed(flags.shards_policy)) &&
         (flags.shards_node.empty() || std::ranges::any_of(shard.owners, is_wanted));
}

std::string SpoolDirectory(const Environment& environment) {
  if (environment.variable == nullptr) return "/tmp";
  const std::string named = environment.variable("TMPDIR").value_or("");
  return named.empty() ? "/tmp" : named;
}

bool IsBadFilter(const Refusal& refusal) {
  return refusal.status == 400 && refusal.kind == http::ErrorKind::kOther && !refusal.is_wrong_port;
}

/// What helps if the server does not know the database or policy of a filter; else empty.
std::string StepAfterBadFilter(Invocation& invocation, CommandFlags flags, const Refusal& refusal) {
  if (!IsBadFilter(refusal) || (flags.database + flags.shards_policy).empty()) return "";
  if (!flags.shards_node.empty()) {
    // An unknown node gets the same status, so the other filters are tried without it.
    flags.shards_node.clear();
    flags.verbose = false;
    Question question = ProbeQuestion(refusal.node, ShardsPath(flags));
    question.on_body = [](std::string_view /*bytes*/) { return false; };
    const Answer answer = invocation.Ask(question);
    if (answer || !IsBadFilter(answer.error())) return "";
  }
  return "to list the shards of all databases and policies, run: " +
         invocation.Run(refusal.node, "show-shards");
}

/// Turns the response into the command's output. Thread-compatible.
class ShardsPrinter {
 public:
  ShardsPrinter(Invocation& invocation, CommandFlags flags)
      : flags_(std::move(flags)),
        is_json_(invocation.output() == Output::kJson),
        out_(invocation.environment().out),
        spool_(out_, SpoolDirectory(invocation.environment())),
        reader_([this](const ShownShard& shard) { Add(shard); }) {
    table_.Add(row_);
  }

  /// False if nothing more is wanted.
  bool Take(std::string_view bytes) {
    reader_.Feed(bytes);
    if (is_json_) json_ += bytes;
    if (is_unfiltered_ && is_json_) return false;
    if (table_.held_bytes() + json_.size() >= kHeldOutputBytes) PassOn();
    return !out_.fail();
  }

  [[nodiscard]] Status Finish() { return reader_.Finish(); }

  /// A server without filters sent other shards too, which -o json cannot leave out.
  [[nodiscard]] bool has_unwanted_json() const { return is_unfiltered_ && is_json_; }

  void PrintRest() {
    if (is_json_ && !json_.ends_with('\n') && !json_.empty()) json_ += '\n';
    spool_.Drain();
    PassOn();
  }

 private:
  void Add(const ShownShard& shard) {
    if (!PassesFilters(shard, flags_)) {
      is_unfiltered_ = true;
      return;
    }
    if (is_json_) return;
    row_[0] = std::to_string(shard.id);
    row_[1] = shard.database;
    row_[2] = shard.retention_policy;
    row_[3] = std::to_string(shard.replica_n);
    row_[4] = std::to_string(shard.shard_group_id);
    row_[5] = UtcText(shard.start_time, false);
    row_[6] = EndText(shard);
    row_[7] = IsUnset(shard.expire_time) ? "" : UtcText(shard.expire_time, false);
    SetOwnersText(shard, flags_.verbose, row_[8]);
    table_.Add(row_);
  }

  void PassOn() {
    if (is_json_) {
      // The terminal filter must see a multi-byte character whole.
      const std::size_t kept = json_.ends_with('\xC2') ? 1 : 0;
      spool_.Add(std::string_view(json_).substr(0, json_.size() - kept));
      json_.erase(0, json_.size() - kept);
    } else {
      std::ostringstream text;
      if (!std::exchange(has_title_, true)) text << "Shards\n==========\n";
      table_.Print(text);
      spool_.Add(text.view());
    }
  }

  const CommandFlags flags_;
  const bool is_json_;
  std::ostream& out_;
  Spool spool_;
  ShardReader reader_;
  std::array<std::string, 9> row_ = {
      "ID",      "Database", "Retention Policy", "Desired Replicas", "Shard Group", "Start", "End",
      "Expires", "Owners"};
  SpaceTable table_;
  std::string json_;
  bool has_title_ = false;
  bool is_unfiltered_ = false;
};

CommandResult ShowShards(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  if (!arguments.empty()) return ExtraArguments(arguments);
  if (flags.only_faults) {
    const bool has_filter = !(flags.database + flags.shards_policy + flags.shards_node).empty();
    return has_filter ? UsageError("-m covers the whole cluster; leave out -db, -rp and -node")
                      : ShowShardFaults(invocation);
  }
  ShardsPrinter printer(invocation, flags);
  Question question{"GET", kCluster, ShardsPath(flags), {}, 200};
  question.on_body = [&printer](std::string_view bytes) { return printer.Take(bytes); };
  const Answer answer = invocation.Ask(question);
  const Status read = printer.Finish();
  if (invocation.environment().out.fail())
    return OperationError("cannot write the list of shards to the output");
  if (printer.has_unwanted_json()) {
    return OperationError(invocation.flags().bind +
                          " does not filter shards; upgrade it, or leave out -o json");
  }
  if (!answer) {
    return Failed(invocation, answer.error(),
                  StepAfterBadFilter(invocation, flags, answer.error()));
  }
  if (!read) return OperationError(read.error().message);
  // Without a leader a member answers with what it has, however old that is.
  if (auto led = CheckIsLed(invocation); !led) return led;
  printer.PrintRest();
  return {};
}

}  // namespace

Command ShowShardsCommand() {
  return {
      .name = "show-shards",
      .summary = "show the shards of the cluster and the data nodes that own them",
      .flags = {{"v", "", "also show each copy's state, modification time and size",
                 &CommandFlags::verbose},
                {"m", "",
                 "show only lost, under-replicated, unavailable and ownerless shards; no filter",
                 &CommandFlags::only_faults},
                {"db", "name", "only the shards of this database", &CommandFlags::database},
                {"rp", "name", "only the shards of this retention policy",
                 &CommandFlags::shards_policy},
                {"node", "id|host:port", "only the shards that this data node owns",
                 &CommandFlags::shards_node}},
      .run = ShowShards,
      .unrecorded_flags = {"-e", "-m", "-db", "-rp", "-node"},
      .refuses_empty_values = true};
}

}  // namespace almanac::ctl
