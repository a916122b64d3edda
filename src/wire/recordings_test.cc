// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Replays the recorded command sequences in this process: bytes -> command -> Apply -> bytes,
// compared step by step.
//
// Layer: wire, test. What a recording's keys mean is in tests/conformance/README.md. The run takes
// the recording's own addresses, start time and index, so that even the bytes of the answers must
// agree.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "base/text/hex.h"
#include "model/apply/apply.h"
#include "model/cluster.h"
#include "testing/kits/recorded_state.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"
#include "wire/snapshot_codec.h"

namespace almanac::wire {
namespace {

namespace json = boost::json;

constexpr std::size_t kSequences = 91;
constexpr std::size_t kCommands = 8117;
constexpr std::uint64_t kClusterId = 0x5EED5EED5EED5EED;
constexpr std::int64_t kStepNanos = 1'000'000;

struct Recording {
  json::object header;
  std::vector<json::object> steps;
};

Recording Load(const std::filesystem::path& file) {
  std::ifstream in(file);
  Recording recording;
  for (std::string line; std::getline(in, line);) {
    json::object object = json::parse(line).as_object();
    if (recording.header.empty()) {
      recording.header = std::move(object);
    } else {
      recording.steps.push_back(std::move(object));
    }
  }
  return recording;
}

std::vector<std::filesystem::path> SequenceFiles() {
  std::vector<std::filesystem::path> files;
  for (const auto& entry :
       std::filesystem::directory_iterator(ALMANAC_CONFORMANCE_DIR "/sequences")) {
    if (entry.path().extension() == ".jsonl") files.push_back(entry.path());
  }
  std::sort(files.begin(), files.end());
  return files;
}

std::string Text(const json::object& object, std::string_view key) {
  return std::string(object.at(key).as_string());
}

bool Flag(const json::object& object, std::string_view key, bool otherwise = false) {
  const json::value* value = object.if_contains(key);
  return value != nullptr ? value->as_bool() : otherwise;
}

/// One replay. Confined to its test.
class Replay {
 public:
  explicit Replay(const Recording& recording) : recording_(recording) {
    const json::object& self = recording.header.at("self").as_object();
    http_ = Text(self, "http");
    raft_ = Text(self, "raft");
    tokens_.cluster_id = kClusterId;
    tokens_.t0 = recording.header.at("t0").to_number<std::int64_t>();
    tokens_.now.push_back(tokens_.t0);
    cluster_ = model::BootstrapCluster(model::GroupId{1, 2, 3}, http_, raft_);
    (void)Run(EncodeCommand(model::CreateMetaNode{http_, raft_, kClusterId}));
  }

  /// Empty if everything agreed, else the first difference, with its step.
  std::string Run() {
    expected_ = recording_.header.at("initial").as_object();
    if (auto difference = Compare(expected_); !difference.empty()) {
      return "initial state: " + difference;
    }
    const auto base = recording_.header.at("base_index").to_number<std::uint64_t>();
    if (cluster_->index() != MetaIndex(base)) return "the first index is not the recorded one";
    for (const json::object& step : recording_.steps) {
      if (auto difference = RunStep(step, base); !difference.empty()) {
        return "step " + json::serialize(step.at("n")) + " " + json::serialize(step.at("cmd")) +
               ": " + difference;
      }
    }
    return "";
  }

  [[nodiscard]] std::size_t commands() const { return commands_; }

 private:
  /// The answer, as POST /execute would send it; empty if the command is refused.
  std::string Run(const std::string& bytes) {
    const Result<model::Command> command = DecodeCommand(bytes, Source::kClient);
    if (!command) return "";
    model::EntryContext entry;
    entry.log_index = LogIndex(++log_index_);
    entry.term = Term(2);
    entry.wall_now = WallTime{tokens_.now.back()};
    entry.retention_autocreate = Flag(recording_.header, "retention_autocreate", true);
    entry.voter_addresses = {raft_};
    const model::Applied applied = model::Apply(cluster_, *command, entry);
    cluster_ = applied.next;
    return EncodeResponse(ResponseOf(applied.outcome, cluster_->index()));
  }

  std::string RunStep(const json::object& step, std::uint64_t base) {
    ++commands_;
    const json::object before = StateJson(EncodeData(*cluster_));
    tokens_.now.push_back(tokens_.now.back() + kStepNanos);
    const std::string answer = Run(HexDecode(Text(step, "hex")).value());
    if (HexEncode(answer) != Text(step, "response_hex")) {
      return "answered " + HexEncode(answer) + ", expected " + Text(step, "response_hex");
    }
    const auto index = MetaIndex(base + step.at("index").to_number<std::uint64_t>());
    if (cluster_->index() != index) return "another index";
    ApplyPatch(step.at("delta").as_array(), &expected_);
    const json::value* state = step.if_contains("state");
    if (state != nullptr && *state != json::value(expected_)) {
      return "the recording contradicts itself";
    }
    json::object expected = expected_;
    if (Flag(step, "choice")) {
      const json::value& body = step.at("cmd").at("body");
      ResolveChoices(before, body.at("ID").to_number<std::uint64_t>(), &expected);
    }
    if (auto difference = Compare(expected); !difference.empty()) return difference;
    return state != nullptr ? CheckSnapshot() : "";
  }

  std::string Compare(const json::object& with_tokens) {
    json::value expected(with_tokens);
    ResolveTokens(tokens_, &expected);
    const json::value* deviations = recording_.header.if_contains("deviations");
    if (deviations != nullptr && deviations->as_array().front() == json::value("clamp-min-start")) {
      ExpectClampedStarts(&expected.as_object());
    }
    json::object found = StateJson(EncodeData(*cluster_));
    if (found.empty()) return "a strict reader refuses the state";
    OrderEqualGroups(&found);
    return FirstDifference(expected, json::value(found));
  }

  /// A snapshot must bring back everything, on the way.
  std::string CheckSnapshot() {
    std::string bytes;
    const Status written = EncodeSnapshot(*cluster_, [&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    });
    if (!written) return written.error().message;
    const auto read = DecodeSnapshot(bytes);
    if (!read) return read.error().message;
    if ((*read)->full_digest() != cluster_->full_digest()) return "a snapshot changed the state";
    cluster_ = *read;
    return "";
  }

  const Recording& recording_;
  std::string http_;
  std::string raft_;
  TokenValues tokens_;
  std::shared_ptr<const model::Cluster> cluster_;
  json::object expected_;  ///< With tokens.
  std::uint64_t log_index_ = 0;
  std::size_t commands_ = 0;
};

TEST(Recordings, AllSequencesAgree) {
  std::size_t sequences = 0;
  std::size_t commands = 0;
  for (const std::filesystem::path& file : SequenceFiles()) {
    const Recording recording = Load(file);
    Replay replay(recording);
    EXPECT_EQ(replay.Run(), "") << file.filename();
    EXPECT_EQ(recording.steps.size(), recording.header.at("steps").to_number<std::size_t>());
    ++sequences;
    commands += replay.commands();
  }
  EXPECT_EQ(sequences, kSequences);
  EXPECT_EQ(commands, kCommands);
}

/// A replay that can't fail proves nothing: each of these plants one difference in a recording that
/// agrees.
class PlantedDifference : public testing::Test {
 protected:
  PlantedDifference()
      : recording_(Load(ALMANAC_CONFORMANCE_DIR "/sequences/cluster_bootstrap.jsonl")) {}

  json::object& step(std::size_t n) { return recording_.steps.at(n - 1); }
  std::string Run() { return Replay(recording_).Run(); }

  Recording recording_;
};

TEST_F(PlantedDifference, WithoutOneAllAgrees) { EXPECT_EQ(Run(), ""); }

TEST_F(PlantedDifference, InTheInitialState) {
  recording_.header.at("initial").as_object()["MaxShardID"] = 1;
  EXPECT_EQ(Run(), "initial state: /MaxShardID: expected 1, got 0");
}

TEST_F(PlantedDifference, InAnAnswer) {
  step(3).at("response_hex") = "08001809";
  EXPECT_THAT(Run(), testing::HasSubstr("step 3 "));
}

TEST_F(PlantedDifference, InAnIndex) {
  step(4).at("index") = 5;
  EXPECT_THAT(Run(), testing::HasSubstr("another index"));
}

TEST_F(PlantedDifference, InAState) {
  // Without its last line the sequence has no full state that contradicts what is planted.
  recording_.steps.pop_back();
  json::array& delta = step(recording_.steps.size()).at("delta").as_array();
  delta.push_back({{"op", "replace"}, {"path", "/MaxNodeID"}, {"value", 99}});
  EXPECT_THAT(Run(), testing::HasSubstr("/MaxNodeID: expected 99"));
}

TEST_F(PlantedDifference, InACommand) {
  step(5).at("hex") = HexEncode(EncodeCommand(model::DropDatabase{"no such database"}));
  EXPECT_NE(Run(), "");
}

TEST_F(PlantedDifference, ACommandLeftOut) {
  recording_.steps.erase(recording_.steps.begin() + 2);
  EXPECT_NE(Run(), "");
}

}  // namespace
}  // namespace almanac::wire
