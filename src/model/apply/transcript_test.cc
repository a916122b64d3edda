// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs the transcripts of tests/scripts: commands, a line "----", then what they answered and how
// the state changed.
//
// Layer: model (test). ALMANAC_REWRITE=1 writes what happened in place of what was expected; review
// it as a diff.
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/cluster.h"
#include "model/events/event_history.h"
#include "testing/kits/transcript_commands.h"
#include "testing/kits/transcript_state.h"
#include "testing/kits/transcript_text.h"

namespace almanac::model::transcript {
namespace {

using Lines = std::vector<std::string>;

/// Between blank lines: commands above the rule, what came of them below. Without a rule: remarks,
/// kept as they are.
struct Block {
  Lines input;
  bool has_rule = false;
  Lines expected;
};

constexpr const char* kRule = "----";

std::vector<Block> ReadBlocks(std::istream& in) {
  std::vector<Block> blocks;
  Block block;
  const auto close = [&] {
    if (!block.input.empty()) blocks.push_back(std::exchange(block, {}));
  };
  for (std::string line; std::getline(in, line);) {
    if (line.empty()) {
      close();
    } else if (line == kRule) {
      block.has_rule = true;
    } else {
      (block.has_rule ? block.expected : block.input).push_back(line);
    }
  }
  close();
  return blocks;
}

std::string Join(const Lines& lines) {
  std::string text;
  for (const std::string& line : lines) text += line + "\n";
  return text;
}

std::string Format(const std::vector<Block>& blocks) {
  std::string text;
  for (const Block& block : blocks) {
    if (!text.empty()) text += "\n";
    text += Join(block.input);
    if (block.has_rule) text += std::string(kRule) + "\n" + Join(block.expected);
  }
  return text;
}

/// A cluster of one, with a context that `let` lines change.
class Session {
 public:
  /// Runs the block's commands; what they answered, and the difference that all of them made.
  Lines Run(const Lines& input) {
    Lines output;
    const Lines before = Dump(*cluster_);
    for (std::size_t i = 0; i < input.size(); ++i) {
      if (input[i].starts_with("#")) continue;
      Line line(input[i]);
      if (line.word() == "let") {
        SetContext(line);
        continue;
      }
      Command command = line.word() == "RaiseToNewestLevel" ? RaiseFeatureLevel{kSupportedLevel}
                                                            : ParseCommand(line);
      if (auto* set_data = std::get_if<SetData>(&command)) {
        Lines state;
        while (i + 1 < input.size() && input[i + 1].starts_with("  ")) {
          state.push_back(input[++i].substr(2));
        }
        set_data->state = ParseState(state);
      }
      const EventFilter filter{.after = EventsOf(cluster_->private_state()).last_id()};
      output.push_back(Answer(command));
      if (!context_.origin) continue;
      for (const Event* event : EventsOf(cluster_->private_state()).Select(filter)) {
        output.push_back("  event " + std::to_string(event->id) + " at " +
                         std::to_string(event->index.value()) + " by " +
                         PrincipalText(event->origin) + ": " + event->action + " [" +
                         event->database + "] [" + event->object + "] [" + event->detail + "]");
      }
    }
    if (context_.origin) return output;
    const Lines difference = Difference(before, Dump(*cluster_));
    output.insert(output.end(), difference.begin(), difference.end());
    return output;
  }

 private:
  void SetContext(Line& line) {
    if (const auto now = line.MaybeTime("now")) context_.wall_now.unix_nanos = *now;
    if (const auto autocreate = line.MaybeText("autocreate")) {
      context_.retention_autocreate = *autocreate == "true";
    }
    // From then on the output shows events instead of the state.
    if (const auto user = line.MaybeText("user")) context_.origin = {OriginKind::kUser, *user, ""};
    if (const auto term = line.MaybeNumber("term")) context_.term = Term(*term);
    if (const auto time = line.MaybeDuration("time")) context_.cluster_time = *time;
    if (const auto id = line.MaybeText("id")) context_.command_id = ParseCommandId(*id);
    if (const auto voters = line.Texts("voter"); !voters.empty()) context_.voter_addresses = voters;
    if (const auto silent = line.Texts("silent"); !silent.empty()) {
      context_.silent_data_nodes.clear();
      for (const std::string& id : silent) context_.silent_data_nodes.emplace_back(std::stoull(id));
    }
    line.ExpectAllUsed();
  }

  std::string Answer(const Command& command) {
    context_.log_index = context_.log_index.Next();
    const Applied applied = Apply(cluster_, command, context_);
    cluster_ = applied.next;
    std::string answer = applied.outcome.ok() ? "ok" : "error: " + applied.outcome.error;
    if (applied.outcome.value != 0) answer += ", value " + std::to_string(applied.outcome.value);
    return answer + ", index " + std::to_string(applied.index.value());
  }

  std::shared_ptr<const Cluster> cluster_ = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  EntryContext context_ = [] {
    EntryContext context;
    context.term = Term(1);
    context.voter_addresses = {"m1:8089"};
    return context;
  }();
};

class Transcript : public testing::TestWithParam<std::filesystem::path> {};

TEST_P(Transcript, SaysWhatHappens) {
  std::ifstream in(GetParam());
  std::vector<Block> blocks = ReadBlocks(in);
  const bool rewrite = std::getenv("ALMANAC_REWRITE") != nullptr;
  Session session;
  for (Block& block : blocks) {
    if (!block.has_rule) continue;
    Lines actual;
    try {
      actual = session.Run(block.input);
    } catch (const ScriptError& error) {
      FAIL() << error.what() << "\nin:\n" << Join(block.input);
    }
    if (rewrite) {
      block.expected = actual;
    } else {
      EXPECT_EQ(Join(block.expected), Join(actual)) << "after:\n" << Join(block.input);
    }
  }
  if (rewrite) std::ofstream(GetParam()) << Format(blocks);
}

std::vector<std::filesystem::path> Scripts() {
  std::vector<std::filesystem::path> paths;
  for (const auto& entry : std::filesystem::directory_iterator(ALMANAC_SCRIPTS_DIR)) {
    if (entry.path().extension() == ".txt") paths.push_back(entry.path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

INSTANTIATE_TEST_SUITE_P(Scripts, Transcript, testing::ValuesIn(Scripts()),
                         [](const auto& param) { return param.param.stem().string(); });

/// Every command has its place in some script, accepted at least once.
TEST(Transcripts, ShowEveryCommand) {
  std::string all;
  for (const auto& path : Scripts()) {
    std::ifstream in(path);
    all += "\n" + (std::ostringstream() << in.rdbuf()).str();
  }
  const auto expect_shown = [&]<std::size_t... kIndex>(std::index_sequence<kIndex...>) {
    for (const std::string_view name :
         {std::variant_alternative_t<kIndex, CommandVariant>::kName...}) {
      const std::string line = "\n" + std::string(name);
      EXPECT_TRUE(all.find(line + " ") != std::string::npos ||
                  all.find(line + "\n") != std::string::npos)
          << name << " is in no script";
    }
  };
  expect_shown(std::make_index_sequence<std::variant_size_v<CommandVariant>>());
}

TEST(TranscriptState, ComesBackFromItsText) {
  const Lines lines = {
      "cluster id=7 max-node=5 max-group=2 max-shard=4",
      "meta id=1 http=m1:8091 tcp=m1:8089",
      "data id=2 http=d1:8086 tcp=d1:8088",
      "database name=\"a b\" default=rp",
      "policy in=\"a b\" name=rp duration=0 group-duration=168h replicas=2",
      "group in=\"a b/rp\" id=1 start=2023-11-13T00:00:00Z end=max truncated=2023-11-14T01:02:03Z "
      "deleted=2023-11-15T00:00:00Z shard=1:2,3 shard=2:",
      "subscription in=\"a b/rp\" name=s mode=ALL to=udp://h:1 to=udp://h:2",
      "query in=\"a b\" name=q text=\"select \\x22x\\x22\"",
      "user name=u hash=h admin=true may=db:1 may=x:3",
      "members next=1",
  };
  const Lines state(lines.begin(), lines.end() - 1);
  EXPECT_EQ(Dump(Cluster(*ParseState(state), PrivateState{})), lines);
}

}  // namespace
}  // namespace almanac::model::transcript
