// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Properties over any bytes: they decode to an error or to something that encodes back, and never
// to a crash.
//
// Layer: wire, test. A failure prints the seed, or the bytes, to repeat it with.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include <almanac/command.pb.h>
#include <almanac/data.pb.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include "base/text/hex.h"
#include "model/apply/apply.h"
#include "model/cluster.h"
#include "testing/kits/samples.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/entry_codec.h"
#include "wire/snapshot_codec.h"

namespace almanac::wire {
namespace {

/// Empty, or what is wrong with how the codecs take `bytes`.
std::string CheckCommand(const std::string& bytes) {
  const auto command = DecodeCommand(bytes, Source::kLog);
  if (!command) return command.error().message.empty() ? "an error without a text" : "";
  const std::string usual = EncodeCommand(*command);
  const auto again = DecodeCommand(usual, Source::kLog);
  if (!again) return "its own encoding is refused: " + again.error().message;
  if (EncodeCommand(*again) != usual) return "its encoding changes when decoded";
  schema::Command envelope;
  if (!envelope.ParseFromString(usual)) return "a strict reader refuses its encoding";
  return "";
}

std::string CheckData(const std::string& bytes) {
  const auto state = DecodeData(bytes);
  if (!state) return "";
  const std::string usual = EncodeData(*state);
  schema::Data data;
  if (!data.ParseFromString(usual)) return "a strict reader refuses its encoding";
  const auto again = DecodeData(usual);
  if (!again) return "its own encoding is refused: " + again.error().message;
  if (EncodeData(*again) != usual) return "its encoding changes when decoded";
  return "";
}

std::vector<std::string> Corpus() {
  std::vector<std::string> corpus;
  for (const Fill fill : {Fill::kRequired, Fill::kAll}) {
    for (const CommandSample& sample : CommandSamples(fill)) {
      corpus.push_back(Envelope(sample.type, sample.body));
    }
  }
  return corpus;
}

/// Changes valid bytes in the ways in which they go wrong: bits, lengths, cuts, repeats, and parts
/// of others.
class Mutator {
 public:
  explicit Mutator(std::uint64_t seed) : random_(seed) {}

  std::string Mutate(const std::vector<std::string>& corpus) {
    std::string bytes = Pick(corpus);
    for (std::size_t n = 1 + Below(3); n > 0; --n) MutateOnce(corpus, &bytes);
    return bytes;
  }

  const std::string& Pick(const std::vector<std::string>& corpus) {
    return corpus[Below(corpus.size())];
  }
  std::size_t Below(std::size_t bound) { return static_cast<std::size_t>(random_() % bound); }

 private:
  void MutateOnce(const std::vector<std::string>& corpus, std::string* bytes) {
    const std::size_t at = Below(bytes->size() + 1);
    const std::size_t length = Below(std::min<std::size_t>(bytes->size() - at, 16) + 1);
    switch (Below(6)) {
      case 0:
        if (at < bytes->size()) (*bytes)[at] = static_cast<char>(random_());
        break;
      case 1:
        if (at < bytes->size()) {
          (*bytes)[at] = static_cast<char>((*bytes)[at] ^ static_cast<char>(1U << Below(8)));
        }
        break;
      case 2:
        bytes->insert(at, 1, static_cast<char>(random_()));
        break;
      case 3:
        bytes->erase(at, length);
        break;
      case 4:
        bytes->insert(Below(bytes->size() + 1), bytes->substr(at, length));
        break;
      case 5:
        bytes->append(Pick(corpus));
        break;
    }
  }

  std::mt19937_64 random_;
};

TEST(CodecProperties, AnyBytesAreAnErrorOrEncodeBack) {
  EXPECT_TRUE(rc::check([](const std::string& bytes) {
    RC_ASSERT(CheckCommand(bytes) == "");
    RC_ASSERT(CheckData(bytes) == "");
    (void)DecodeEntry(bytes);
    (void)PeekCommand(bytes);
    (void)DecodeSnapshot(bytes);
    (void)DecodeCommandId(bytes);
  }));
}

TEST(CodecProperties, AnyBodyIsAnErrorOrEncodesBack) {
  EXPECT_TRUE(rc::check([](const std::string& body) {
    const int type = *rc::gen::inRange(0, 40);
    RC_ASSERT(CheckCommand(Envelope(type, body)) == "");
  }));
}

TEST(CodecProperties, MutatedCommandsAreAnErrorOrEncodeBack) {
  const std::vector<std::string> corpus = Corpus();
  constexpr std::uint64_t kSeed = 20260701;
  Mutator mutator(kSeed);
  constexpr int kRounds = 100'000;
  int decoded = 0;
  std::shared_ptr<const model::Cluster> cluster =
      model::BootstrapCluster(model::GroupId{1}, "a:8091", "a:8089");
  model::EntryContext entry;
  for (int i = 0; i < kRounds; ++i) {
    const std::string bytes = mutator.Mutate(corpus);
    ASSERT_EQ(CheckCommand(bytes), "") << HexEncode(bytes);
    const auto command = DecodeCommand(bytes, Source::kLog);
    if (!command) continue;
    ++decoded;
    entry.log_index = entry.log_index.Next();
    entry.cluster_time += 100'000'000;
    entry.command_id.reset();
    if (mutator.Below(3) == 0) {
      const std::uint64_t sequence = 1 + mutator.Below(static_cast<std::size_t>(1 + i / 1000));
      entry.command_id = model::CommandId{
          {1, static_cast<std::uint8_t>(mutator.Below(50))}, sequence, mutator.Below(sequence + 1)};
    }
    cluster = model::Apply(cluster, *command, entry).next;
  }
  // Mutations that nothing survives would test the front door only.
  EXPECT_GT(decoded, kRounds / 5);
  const auto restored = DecodeSnapshot([&] {
    std::string bytes;
    EXPECT_TRUE(EncodeSnapshot(*cluster, [&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    return bytes;
  }());
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ((*restored)->full_digest(), cluster->full_digest());
  EXPECT_GT(cluster->private_state().sessions.outcome_count(), 100U);
}

TEST(CodecProperties, MutatedDataIsAnErrorOrEncodesBack) {
  std::vector<std::string> corpus;
  for (const Fill fill : {Fill::kRequired, Fill::kAll}) {
    schema::Data data;
    FillSample(fill, &data);
    corpus.push_back(data.SerializeAsString());
  }
  Mutator mutator(7);
  for (int i = 0; i < 20'000; ++i) {
    const std::string bytes = mutator.Mutate(corpus);
    ASSERT_EQ(CheckData(bytes), "") << HexEncode(bytes);
  }
}

}  // namespace
}  // namespace almanac::wire
