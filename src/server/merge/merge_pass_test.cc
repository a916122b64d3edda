// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Merge passes between two copies that are held in memory.
#include "server/merge/merge_pass.h"

#include <functional>
#include <map>
#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "testing/data_node/shard_contents.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;
using ::testing::HasSubstr;

struct MemoryNode {
  testing::ShardContents contents;
  bool is_listed = true;
  bool is_down = false;
  std::size_t frame_values = 3;
  /// Bytes that are cut off the end of each value stream.
  std::size_t cut_bytes = 0;
  bool dies_when_read = false;
  std::string write_error;
  int reads = 0;
  /// Runs before the second read.
  std::function<void()> between_looks;
  std::vector<std::int64_t> written_times;

  void Write(std::string_view lines) {
    const auto points = testing::ParsePoints(lines, 1, 0);
    ASSERT_TRUE(points) << points.error().message;
    for (const dn::Point& point : *points) ASSERT_TRUE(contents.Add(point));
  }

  std::string AnswerRead(std::string_view message) {
    if (++reads == 2 && between_looks) between_looks();
    const auto request = dn::DecodeReadShardRequest(message);
    std::string bytes = dn::EncodeAnswer(dn::RecordType::kReadShard, {});
    is_down = dies_when_read;
    if (!request || !is_listed || is_down) return bytes;
    bytes += contents.EncodeStream(request->span, frame_values);
    return bytes.substr(0, bytes.size() - cut_bytes);
  }

  std::string AnswerWrite(std::string_view message) {
    const auto request = dn::DecodeWriteShardRequest(message);
    if (!request || !write_error.empty()) {
      return dn::EncodeAnswer(dn::WriteShardAnswer{1, write_error});
    }
    is_listed = true;
    dn::WriteShardAnswer answer;
    for (const std::string& bytes : request->points) {
      const dn::Point point = dn::DecodePoint(bytes).value_or(dn::Point{});
      written_times.push_back(point.time);
      if (const Status added = contents.Add(point); !added) answer = {1, added.error().message};
    }
    return dn::EncodeAnswer(answer);
  }

  std::string Answer(std::string_view record) {
    const auto type = static_cast<dn::RecordType>(record.front());
    if (type == dn::RecordType::kListShards) {
      return dn::EncodeAnswer(dn::ListShardsAnswer{is_listed ? R"({"7":{"id":1}})" : "{}", {}});
    }
    if (type == dn::RecordType::kTagKeys) {
      return dn::EncodeAnswer(dn::TagKeysAnswer{contents.TagKeysJson(), {}});
    }
    if (type == dn::RecordType::kMeasurementNames) {
      const std::set<std::string> names = contents.Measurements();
      return dn::EncodeAnswer(dn::MeasurementNamesAnswer{{names.begin(), names.end()}, {}});
    }
    const std::string_view message = record.substr(dn::kRecordHeadBytes);
    return type == dn::RecordType::kReadShard ? AnswerRead(message) : AnswerWrite(message);
  }
};

class MemoryResponse final : public NodeResponse {
 public:
  explicit MemoryResponse(std::string bytes) : bytes_(std::move(bytes)) {}
  Result<std::size_t> ReadSome(std::span<char> into, Duration) override {
    const std::size_t count = bytes_.copy(into.data(), into.size(), at_);
    at_ += count;
    return count;
  }

 private:
  const std::string bytes_;
  std::size_t at_ = 0;
};

class MergePassTest : public ::testing::Test, public NodeDialer {
 protected:
  Result<std::unique_ptr<NodeResponse>> Send(const std::string& address, std::string_view record,
                                             std::stop_token) override {
    MemoryNode& node = address == copies_.source ? source_ : destination_;
    if (node.is_down) return Fail(ErrorCode::kUnavailable, "connection refused");
    return std::make_unique<MemoryResponse>(node.Answer(record));
  }

  MergeReport Merge(MergeMode mode) {
    source_.reads = destination_.reads = 0;
    return RunMergePass(
        {clock_, *this, unlimited_, unlimited_, crashes_, progress_, stop_.get_token()}, copies_,
        mode, tuning_);
  }

  void ExpectRefused(std::string_view reason) {
    const MergeReport report = Merge(MergeMode::kAddMissing);
    EXPECT_EQ(report.outcome, MergeOutcome::kRefused);
    EXPECT_THAT(report.reason, HasSubstr(std::string(reason)));
  }

  SystemClock clock_;
  datanode::Throttle unlimited_{clock_, 0};
  ReadCrashes crashes_;
  MergeProgress progress_;
  std::stop_source stop_;
  MergeTuning tuning_{Duration::zero(), 1000, 1000};
  CopyPair copies_{ShardId(7), "db", "rp", "s:8088", "d:8088"};
  MemoryNode source_;
  MemoryNode destination_;
};

/// Values in `ours` that `theirs` lacks, and values that differ.
std::pair<std::uint64_t, std::uint64_t> GapsOf(const testing::ShardContents::Columns& ours,
                                               testing::ShardContents::Columns theirs) {
  std::pair<std::uint64_t, std::uint64_t> gaps;
  for (const auto& [column, values] : ours) {
    for (const auto& [time, value] : values) {
      const auto other = theirs[column].find(time);
      if (other == theirs[column].end()) {
        ++gaps.first;
      } else if (other->second != value) {
        ++gaps.second;
      }
    }
  }
  return gaps;
}

/// Writes up to 80 points, each to one node or to both.
void Diverge(std::mt19937_64& random, MemoryNode& first, MemoryNode& second) {
  const std::vector<std::string> series{"m", "m,a=1", "m,a=1,b=1", "m,aZ=1,a\\ b=2", "m\\ 2", "n"};
  const std::vector<std::string> fields{"f=0", "f=-0", "i=-1i",  "i=2i",   "u=3u",
                                        "b=t", "b=f",  "s=\"\"", "s=\"x\""};
  for (std::uint64_t count = random() % 80; count > 0; --count) {
    const std::string line = series[random() % series.size()] + " " +
                             fields[random() % fields.size()] + " " +
                             std::to_string(static_cast<int>(random() % 6) * 100 - 200);
    const std::uint64_t where = random() % 4;
    if (where != 0) first.Write(line);
    if (where != 1) second.Write(line);
  }
  first.frame_values = 1 + random() % 4;
  second.frame_values = 1 + random() % 4;
}

TEST_F(MergePassTest, AgreesWithAModelOnRandomCopies) {
  std::seed_seq seed{1};
  std::mt19937_64 random(seed);
  for (int round = 0; round < 300; ++round) {
    SCOPED_TRACE(round);
    source_ = destination_ = {};
    Diverge(random, source_, destination_);
    tuning_ = {Duration::zero(), random() % 30, random() % 30};
    const auto mode = static_cast<MergeMode>(round % 3);
    const auto& ours = source_.contents.columns();
    auto expected = destination_.contents.columns();
    const auto [missing, differing] = GapsOf(ours, expected);
    const std::uint64_t extra = GapsOf(expected, ours).first;
    std::uint64_t total = 0;
    for (const auto& [column, values] : ours) {
      total += values.size();
      for (const auto& [time, value] : values) {
        if (mode == MergeMode::kAddMissing) expected[column].emplace(time, value);
        if (mode == MergeMode::kSourceWins) expected[column][time] = value;
      }
    }
    const MergeReport report = Merge(mode);
    ASSERT_EQ(report.outcome, MergeOutcome::kDone) << report.reason;
    ASSERT_EQ(std::tie(report.source_values, report.only_in_source, report.only_in_destination,
                       report.differing),
              std::make_tuple(total, missing, extra, differing));
    ASSERT_EQ(report.written, (mode != MergeMode::kCompareOnly ? missing : 0) +
                                  (mode == MergeMode::kSourceWins ? differing : 0));
    ASSERT_TRUE(destination_.contents.columns() == expected);
    ASSERT_TRUE(Merge(mode).IsSettled());
  }
}

TEST_F(MergePassTest, ReadsEqualCopiesOnce) {
  for (MemoryNode* node : {&source_, &destination_}) node->Write("m v=1 1\nm v=2 2");
  EXPECT_TRUE(Merge(MergeMode::kSourceWins).IsSettled());
  EXPECT_EQ(source_.reads + destination_.reads, 2);
  EXPECT_EQ(progress_.values_compared, 2U);
  EXPECT_GT(progress_.bytes_read, 0U);
}

TEST_F(MergePassTest, SettlesWhileWritesAreInFlight) {
  source_.Write("m v=1 1\nm v=3 3");
  destination_.between_looks = [this] {
    destination_.Write("m v=1 1\nm v=3 3");
    source_.Write("m v=2 2");
  };
  const MergeReport report = Merge(MergeMode::kSourceWins);
  EXPECT_TRUE(report.IsSettled());
  EXPECT_EQ(report.only_in_source, 2U);
}

TEST_F(MergePassTest, ComparisonDoesNotCountWritesInFlight) {
  source_.Write("m v=1 1\nm v=2 2\nm v=3 3");
  destination_.between_looks = [this] { destination_.Write("m v=1 1\nm v=3 3"); };
  const MergeReport report = Merge(MergeMode::kCompareOnly);
  EXPECT_EQ(report.only_in_source, 1U);
  EXPECT_EQ(report.written, 0U);
}

TEST_F(MergePassTest, LeavesAValueThatIsBeingOverwrittenButNeverAMissingOne) {
  source_.Write("m v=1 1\nm v=1 2");
  destination_.Write("m v=3 1");
  source_.between_looks = [this] { source_.Write("m v=2 1\nm v=2 2"); };
  EXPECT_EQ(Merge(MergeMode::kSourceWins).written, 1U);
  EXPECT_THAT(destination_.written_times, ::testing::ElementsAre(2));
}

TEST_F(MergePassTest, WritesTheNewestTimesOfALargeGapFirst) {
  source_.Write("a v=1 -9000000000000000000\nb v=1 8000000000000000000\nc v=1 9000000000000000000");
  tuning_.newest_first_gaps_min = 3;
  EXPECT_EQ(Merge(MergeMode::kAddMissing).written, 3U);
  EXPECT_TRUE(std::ranges::is_sorted(destination_.written_times, std::greater<>()));
  EXPECT_EQ(progress_.values_written, 3U);
}

TEST_F(MergePassTest, CreatesAnUnlistedDestinationButDoesNotTrustAnUnlistedSource) {
  source_.Write("m v=1 1");
  destination_.is_listed = false;
  const MergeReport report = Merge(MergeMode::kAddMissing);
  EXPECT_EQ(report.written, 1U);
  EXPECT_FALSE(report.is_destination_listed);
  source_.is_listed = false;
  EXPECT_EQ(Merge(MergeMode::kAddMissing).outcome, MergeOutcome::kSourceUnlisted);
}

TEST_F(MergePassTest, RetriesWhereverAStreamIsCut) {
  for (MemoryNode* node : {&source_, &destination_}) node->Write("m v=1 1\nn v=2 2");
  for (MemoryNode* node : {&source_, &destination_}) {
    for (node->cut_bytes = node->contents.EncodeStream({}).size(); node->cut_bytes > 0;
         --node->cut_bytes) {
      ASSERT_EQ(Merge(MergeMode::kAddMissing).outcome, MergeOutcome::kRetry) << node->cut_bytes;
    }
  }
}

TEST_F(MergePassTest, StopsReadingAShardThatCrashedItsNodeTwice) {
  const auto read = [this](bool dies) {
    source_.is_down = false;
    source_.dies_when_read = dies;
    return Merge(MergeMode::kCompareOnly).outcome;
  };
  EXPECT_EQ(read(true), MergeOutcome::kRetry);
  EXPECT_EQ(read(false), MergeOutcome::kDone);
  EXPECT_EQ(read(true), MergeOutcome::kRetry);
  EXPECT_EQ(read(true), MergeOutcome::kRetry);
  EXPECT_EQ(read(true), MergeOutcome::kRefused);
  EXPECT_EQ(source_.reads, 0);
  crashes_.Forget(copies_.shard);
  EXPECT_EQ(read(false), MergeOutcome::kDone);
}

TEST_F(MergePassTest, RefusesNamesThatDoNotSurviveOnEitherSide) {
  for (MemoryNode* node : {&source_, &destination_}) {
    for (const char* line : {"m,_field=a v=1 1\nm,_field=b v=1 1", "m,_measurement=a v=1 1",
                             "m,a#!~#b=c v=1 1", "a=b v=1 1", "a\"b v=1 1"}) {
      source_ = destination_ = {};
      source_.Write("z v=1 1");
      node->Write(line);
      ExpectRefused("cannot be copied");
      EXPECT_TRUE(destination_.written_times.empty()) << line;
    }
  }
}

TEST_F(MergePassTest, NeverSendsAnEmptyFieldName) {
  source_.Write("m \t=1,v=2 1");
  ExpectRefused("a name is empty");
  EXPECT_TRUE(destination_.written_times.empty());
}

TEST_F(MergePassTest, RefusesAPartialWriteAndRetriesOtherFailures) {
  source_.Write("m v=0i 1");
  destination_.Write("m v=0 1");
  ExpectRefused("shard 7 on d:8088: partial write");
  destination_.write_error = "engine: cache-max-memory-size exceeded";
  EXPECT_EQ(Merge(MergeMode::kAddMissing).outcome, MergeOutcome::kRetry);
}

TEST_F(MergePassTest, RefusesToCompareACopyWithItself) {
  copies_.destination = copies_.source;
  ExpectRefused("two different nodes");
}

TEST_F(MergePassTest, WritesNothingAfterAStop) {
  source_.Write("m v=1 1");
  source_.between_looks = [this] { stop_.request_stop(); };
  EXPECT_EQ(Merge(MergeMode::kAddMissing).outcome, MergeOutcome::kStopped);
  EXPECT_TRUE(destination_.written_times.empty());
}

}  // namespace
}  // namespace almanac::server
