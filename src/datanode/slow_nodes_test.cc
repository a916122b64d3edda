// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Uploads and flush proofs on a node that pauses, is slow, or stalls its writes. In virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/os/waiting.h"
#include "datanode/backup_response.h"
#include "datanode/shard_stream.h"
#include "datanode/upload.h"
#include "testing/data_node/protocol/node_codec.h"
#include "testing/sim/event_queue.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::datanode {
namespace {

namespace dn = wire::data_node;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr ShardId kSlowShard{7};
constexpr milliseconds kSlowTick{50};
constexpr std::size_t kUploadedBytes = 20;

class SlowNode : public ::testing::Test, public Dialer {
 protected:
  /// Carries out its request when the response is first read.
  class Exchange final : public Connection {
   public:
    Exchange(SlowNode& node, std::stop_token stop) : node_(node), stop_(std::move(stop)) {}

    Status Write(std::string_view bytes, Duration patience) override {
      if (request_.empty()) {
        request_ = bytes;
        return {};
      }
      const Instant taken = node_.clock_.Now() + node_.piece_time_;
      return Await(patience, [&] { return node_.clock_.Now() >= taken; });
    }
    Result<std::size_t> ReadSome(std::span<char> into, Duration patience) override {
      if (!due_) due_ = node_.clock_.Now() + node_.Respond(request_, &response_);
      const bool needs_lock = request_.starts_with("\x02\x07");
      const auto is_due = [&] {
        return node_.clock_.Now() >= due_ && !(needs_lock && node_.is_locked_);
      };
      return Await(patience, is_due).transform([&] {
        const std::size_t count = response_.copy(into.data(), into.size());
        response_.erase(0, count);
        return count;
      });
    }

   private:
    Status Await(Duration patience, const std::function<bool()>& is_ready) {
      for (const Deadline deadline = node_.clock_.Now() + patience;
           node_.is_paused_ || !is_ready();) {
        if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
        if (node_.clock_.Now() >= deadline) return Fail(ErrorCode::kTimeout, "timed out");
        SleepFor(node_.clock_, kSlowTick);
      }
      return {};
    }

    SlowNode& node_;
    const std::stop_token stop_;
    std::string request_;
    std::string response_;
    std::optional<Instant> due_;
  };

  Result<std::unique_ptr<Connection>> Dial(const std::string&, std::stop_token stop) override {
    if (has_tls_ && is_paused_) SleepFor(clock_, seconds(1));
    if (has_tls_ && is_paused_) return Fail(ErrorCode::kUnavailable, "the handshake timed out");
    if (handshake_time_ > Duration()) SleepFor(clock_, handshake_time_);
    return std::make_unique<Exchange>(*this, std::move(stop));
  }
  [[nodiscard]] bool uses_tls() const override { return has_tls_; }

  /// Returns how long the node takes.
  Duration Respond(std::string_view request, std::string* response) {
    const auto type = static_cast<dn::RecordType>(request[1]);
    if (request.starts_with("\x03\x07")) {
      files_ = {{1, 1}};
      file_bytes_ = kUploadedBytes;
      return latency_ + indexing_time_;
    }
    if (request[0] != dn::kHeaderByte) return latency_;
    if (type == dn::RecordType::kListShards) {
      const char* listing =
          is_disabled_ ? R"({"7":{"last-modified":"0001-01-01T00:00:00Z"}})" : R"({"7":{}})";
      *response = dn::EncodeAnswer(dn::ListShardsAnswer{listing, std::nullopt});
    }
    if (type == dn::RecordType::kMeasurementNames) *response = dn::EncodeAnswer(type, {});
    if (type == dn::RecordType::kWriteShard) {
      has_copy_ = true;
      *response = dn::EncodeAnswer(dn::WriteShardAnswer{});
    }
    if (type == dn::RecordType::kRemoveShard) {
      *response = dn::EncodeAnswer(type, {});
      return removal_time_;
    }
    if (type != dn::RecordType::kBackupShard) return latency_;
    ++backups_;
    if (!has_copy_) return latency_;
    if (on_backup_) on_backup_();
    if (request.ends_with(dn::EncodeRequest(dn::BackupShardRequest{kSlowShard, kNever}))) {
      *response = tsm::TarEndMark();
      return flush_time_;
    }
    for (const tsm::FileName& name : files_) {
      *response += tsm::TarHeader("db/rp/7/" + tsm::FormatFileName(name), file_bytes_);
      response->append(file_bytes_, 'x').append(tsm::TarPadding(file_bytes_));
    }
    *response += tsm::TarEndMark();
    return flush_time_;
  }

  Status Run(const std::function<Status()>& body) {
    std::optional<Status> result;
    static_cast<void>(scheduler_.Start([&] { result = body(); }));
    while (!result) queue_.RunFor(kSlowTick);
    return result.value_or(Status());
  }
  /// Ten pieces, each of which takes the node `piece_time_`.
  Status Upload() {
    has_copy_ = false;
    return Run([&] {
      return UploadShard(client_, "d", {"db", "rp", kSlowShard}, [](UploadWriter& writer) {
        Status sent = writer.AddFile({1, 1}, kUploadedBytes);
        for (int i = 0; i < 10 && sent; ++i) sent = writer.Write("ab");
        return sent;
      });
    });
  }
  Status Prove(bool accepts_one_flush = false) {
    return Run([&] {
      const StreamOptions options{.since = kNever, .accepts_one_flush = accepts_one_flush};
      return RequestBackupAfterFlush(client_, "d", kSlowShard, options)
          .and_then([](const auto& response) { return response->Discard(); });
    });
  }
  void Pause(Duration after, Duration length) {
    queue_.After(after, [this] { is_paused_ = true; });
    queue_.After(after + length, [this] { is_paused_ = false; });
  }

  static constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
  testing::sim::EventQueue queue_;
  testing::sim::FiberScheduler scheduler_{queue_};
  testing::sim::SimClock clock_{queue_};
  Client client_{clock_, *this};
  bool has_tls_ = false;
  bool has_copy_ = true;
  bool is_paused_ = false;
  bool is_locked_ = false;
  bool is_disabled_ = false;
  Duration handshake_time_{};
  Duration latency_{};
  Duration flush_time_{};
  Duration piece_time_ = seconds(1);
  Duration indexing_time_{};
  Duration removal_time_{};
  std::vector<tsm::FileName> files_;
  std::size_t file_bytes_ = 0;
  std::function<void()> on_backup_;
  int backups_ = 0;
};

TEST_F(SlowNode, AnUploadOutlastsAPauseAtAnyMoment) {
  latency_ = milliseconds(100);
  for (const bool has_tls : {false, true}) {
    has_tls_ = has_tls;
    for (Duration at{}; at < seconds(13); at += milliseconds(350)) {
      const bool is_sending = at > seconds(1) && at < seconds(11);
      for (const seconds length : {seconds(3), seconds(is_sending ? 50 : 20)}) {
        Pause(at, length);
        const Status uploaded = Upload();
        ASSERT_TRUE(uploaded) << at.count() << ": " << uploaded.error().message;
        queue_.RunFor(seconds(60));
      }
    }
  }
}

TEST_F(SlowNode, AnUploadOutlastsSlowResponsesAndALongSync) {
  latency_ = seconds(8);
  piece_time_ = seconds(100);
  EXPECT_TRUE(Upload());
}

TEST_F(SlowNode, AnUploadIsCutSoonAfterItStallsTheWrites) {
  queue_.After(seconds(2), [this] { is_locked_ = true; });
  EXPECT_THAT(Upload().error().message, HasSubstr("stopped accepting writes"));
  EXPECT_LT(queue_.elapsed(), seconds(5));
  latency_ = seconds(3);
  piece_time_ = seconds(10);
  EXPECT_THAT(Upload().error().message, HasSubstr("stopped accepting writes"));
}

TEST_F(SlowNode, ACutUploadReturnsOnceItsCopyCanBeRemoved) {
  queue_.After(seconds(2), [this] { is_locked_ = is_disabled_ = true; });
  queue_.After(seconds(15), [this] { is_disabled_ = false; });
  EXPECT_EQ(Upload().error().code, ErrorCode::kExhausted);
  EXPECT_FALSE(is_disabled_);
  EXPECT_LT(queue_.elapsed(), seconds(17));
}

TEST_F(SlowNode, ACutUploadReturnsEvenIfItsCopyStaysDisabled) {
  is_locked_ = is_disabled_ = true;
  EXPECT_EQ(Upload().error().code, ErrorCode::kExhausted);
  EXPECT_LT(queue_.elapsed(), kSilenceMax + seconds(6));
}

TEST_F(SlowNode, AnUploadToAFrozenNodeEnds) {
  Pause(seconds(2), std::chrono::hours(1));
  EXPECT_THAT(Upload().error().message, HasSubstr("stopped responding"));
  EXPECT_LT(queue_.elapsed(), kPauseMax + seconds(5));
}

TEST_F(SlowNode, ANodeThatHangsAfterAnUploadIsNamedWithinTwoMinutes) {
  indexing_time_ = std::chrono::hours(2);
  const Status uploaded = Upload();
  ASSERT_FALSE(uploaded);
  EXPECT_EQ(uploaded.error().code, ErrorCode::kUnknownOutcome);
  EXPECT_THAT(uploaded.error().message, HasSubstr("data node d has not opened shard 7"));
  EXPECT_LT(queue_.elapsed(), seconds(120));
}

TEST_F(SlowNode, OnlyACutForStalledWritesHasItsOwnCode) {
  is_locked_ = true;
  EXPECT_EQ(Upload().error().code, ErrorCode::kExhausted);
  is_locked_ = false;
  Pause(seconds(2), std::chrono::hours(1));
  EXPECT_EQ(Upload().error().code, ErrorCode::kTimeout);
}

TEST_F(SlowNode, TheDeadlineOfARemovalGrowsWithTheSeries) {
  const auto remove = [this](int minutes, std::uint64_t series) {
    removal_time_ = std::chrono::minutes(minutes);
    return Run([&] { return client_.EnsureRemoved("d", kSlowShard, series); });
  };
  EXPECT_TRUE(remove(7, 0));
  EXPECT_TRUE(remove(70, 1'000'000));
  EXPECT_FALSE(remove(70, 1000));
  EXPECT_EQ(TimeForSeries(std::numeric_limits<std::uint64_t>::max(), seconds(1)),
            std::chrono::hours(24));
}

TEST_F(SlowNode, AnUploadFailsIfTheShardOpensWithoutItsFiles) {
  on_backup_ = [this] { files_.clear(); };
  const Status uploaded = Upload();
  ASSERT_FALSE(uploaded);
  EXPECT_EQ(uploaded.error().code, ErrorCode::kPrecondition);
}

TEST_F(SlowNode, AQuickNodeProvesAFlushWithTwoRequests) {
  EXPECT_TRUE(Prove());
  EXPECT_EQ(backups_, 2);
}

TEST_F(SlowNode, OneFlushIsAcceptedOnlyIfTheNodeHasNotSkippedIt) {
  EXPECT_TRUE(Prove(/*accepts_one_flush=*/true));
  EXPECT_EQ(backups_, 1);
  flush_time_ = milliseconds(1057);
  EXPECT_FALSE(Prove(/*accepts_one_flush=*/true));
}

TEST_F(SlowNode, HandshakesDoNotCountTowardsTheProofOfAFlush) {
  handshake_time_ = milliseconds(1800);
  flush_time_ = milliseconds(900);
  EXPECT_TRUE(Prove());
  EXPECT_EQ(backups_, 2);
  flush_time_ = milliseconds(1057);
  EXPECT_FALSE(Prove());
}

TEST_F(SlowNode, ALateResponseIsNotTakenForThatOfTheNextWrite) {
  const Client kept = client_.ForOneOperation();
  const auto write = [&] { return kept.WriteShard("d", kSlowShard, {}); };
  latency_ = std::chrono::hours(1);
  EXPECT_EQ(Run(write).error().code, ErrorCode::kTimeout);
  latency_ = {};
  has_copy_ = false;
  EXPECT_TRUE(Run(write));
  EXPECT_TRUE(has_copy_);
}

TEST_F(SlowNode, SlowFlushesAreProvedByTheirFiles) {
  on_backup_ = [this] { files_.push_back({files_.size() + 1, 1}); };
  for (const seconds time : {seconds(2), seconds(100)}) {
    flush_time_ = time;
    backups_ = 0;
    EXPECT_TRUE(Prove());
    EXPECT_EQ(backups_, 5);
  }
}

TEST_F(SlowNode, AProofWaitsForTheNodesOwnLongFlush) {
  flush_time_ = milliseconds(1057);
  queue_.After(seconds(90), [this] { flush_time_ = {}; });
  EXPECT_TRUE(Prove());
  EXPECT_GT(queue_.elapsed(), seconds(90));
}

TEST_F(SlowNode, OneFlushAndCompactionsProveNothingAndTheDiskIsNotBlamed) {
  flush_time_ = milliseconds(1057);
  files_ = {{1, 1}};
  on_backup_ = [this] {
    // One flush of a large cache writes several generations at once.
    if (backups_ == 5) files_ = {{1, 1}, {2, 1}, {3, 1}};
    if (backups_ == 9) files_ = {{3, 2}, {4, 2}};
  };
  const Status proved = Prove();
  ASSERT_FALSE(proved);
  EXPECT_EQ(proved.error().code, ErrorCode::kTimeout);
  EXPECT_THAT(proved.error().message, HasSubstr("too slow"));
}

TEST_F(SlowNode, AFlushThatFailsIsReportedWithoutAGuess) {
  has_copy_ = false;
  const Status proved = Prove();
  ASSERT_FALSE(proved);
  EXPECT_EQ(proved.error().code, ErrorCode::kPrecondition);
  EXPECT_THAT(proved.error().message, Not(HasSubstr("space")));
}

}  // namespace
}  // namespace almanac::datanode
