// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How long nobody's command is acknowledged when the leader is killed, and when a follower is.
//
// Layer: bench.
#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "almanac/meta_client.h"
#include "base/clock.h"
#include "base/os/await.h"
#include "base/os/thread.h"
#include "bench/benchmarks.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/raw_connection.h"
#include "bench/report.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kServers = 3;
constexpr seconds kPatience{30};
constexpr milliseconds kConnectTimeout{50};
/// A server without a leader answers at once; one that has just lost it may not.
constexpr milliseconds kAnswerTimeout{250};
constexpr milliseconds kPause{2};

double Seconds(Duration d) { return std::chrono::duration<double>(d).count(); }

/// Somebody who tries one server after the other until a command is acknowledged.
class PersistentWriter {
 public:
  PersistentWriter(LocalGroup& group, const Clock& clock) : group_(group), clock_(clock) {}

  /// Starts at `first`.
  Status Write(std::size_t first) {
    std::size_t at = first;
    const bool written = PollUntil(clock_, clock_.Now() + kPatience, kPause, [&] {
      if (WriteAt(at)) return true;
      at = (at + 1) % kServers;
      return false;
    });
    if (!written) return Fail(ErrorCode::kTimeout, "no command was acknowledged in time");
    return {};
  }

  /// One attempt.
  bool WriteAt(std::size_t server) {
    if (!group_.servers().server(server).IsRunning()) return false;
    auto& connection = connections_[server];
    if (connection == nullptr || !connection->is_open()) {
      connection = std::make_unique<RawConnection>(group_.port(server), kConnectTimeout);
    }
    const auto answer = connection->Ask(toggles_.Next(written_), kAnswerTimeout);
    if (!answer || answer->status != 200) return false;
    ++written_;
    return true;
  }

 private:
  LocalGroup& group_;
  const Clock& clock_;
  const AdminToggles toggles_;
  std::map<std::size_t, std::unique_ptr<RawConnection>> connections_;
  std::uint64_t written_ = 0;
};

class FailoverBench {
 public:
  explicit FailoverBench(const RunOptions& options)
      : options_(options), report_("failover: the gap between acknowledged commands, 3 servers") {}

  Status Run() {
    if (Status done = KillLeaders("default configuration", {}, 0.15, 2.0); !done) return done;
    // The maximum has no goal there.
    return KillLeaders("election-timeout = 250ms",
                       {{"election-timeout", "\"250ms\""},
                        {"heartbeat-timeout", "\"250ms\""},
                        {"leader-lease-timeout", "\"125ms\""}},
                       0.15, 0);
  }
  [[nodiscard]] int Finish() { return report_.Finish(); }

 private:
  /// Seconds from a kill until a command is acknowledged.
  struct Gap {
    double polling = 0;  ///< For a PersistentWriter.
    double library = 0;  ///< For one call of libalmanac.
  };

  Status KillLeaders(const std::string& what, const testing::MetaSettings& settings,
                     double median_goal, double maximum_goal) {
    auto started = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, settings);
    if (!started) return std::unexpected(started.error());
    LocalGroup& group = **started;
    if (Status filled = group.Fill(100); !filled) return filled;
    PersistentWriter writer(group, clock_);
    MetaClientOptions options;
    options.servers = group.servers().HttpAddresses();
    options.call_timeout = kPatience;
    const auto client = MetaClient::Create(std::move(options));
    if (!client || !(*client)->Open()) return Fail(ErrorCode::kUnavailable, "cannot open a client");
    std::vector<double> gaps;
    std::vector<double> lags;
    for (int kill = 0; kill < options_.kills; ++kill) {
      const auto gap = KillOne(group, writer, **client);
      if (!gap) return std::unexpected(gap.error());
      gaps.push_back(gap->polling);
      lags.push_back(1000 * (gap->library - gap->polling));
    }
    std::ranges::sort(gaps);
    std::ranges::sort(lags);
    const std::string kills = what + ", " + std::to_string(gaps.size()) + " leaders killed: ";
    report_.AtMost(kills + "median gap", gaps[gaps.size() / 2], median_goal, "s");
    report_.AtMost(kills + "median extra gap of libalmanac", lags[lags.size() / 2], 100, "ms");
    if (maximum_goal > 0) {
      report_.AtMost(kills + "longest gap", gaps.back(), maximum_goal, "s");
    } else {
      report_.Figure(kills + "longest gap", gaps.back(), "s");
    }
    return KillFollower(what, group, writer);
  }

  Result<Gap> KillOne(LocalGroup& group, PersistentWriter& writer, MetaClient& client) {
    const auto leader = group.Leader();
    if (!leader) return std::unexpected(leader.error());
    if (Status before = writer.Write(*leader); !before) return std::unexpected(before.error());
    const Instant killed = clock_.Now();
    group.servers().server(*leader).Kill();
    Gap gap;
    Status called;
    {
      const Thread caller("library", [&] {
        const auto created = client.CreateDatabase("kill" + std::to_string(++kills_));
        if (!created) called = Fail(ErrorCode::kUnavailable, created.error().message);
        gap.library = Seconds(clock_.Now() - killed);
      });
      if (Status after = writer.Write((*leader + 1) % kServers); !after) {
        return std::unexpected(after.error());
      }
      gap.polling = Seconds(clock_.Now() - killed);
    }
    if (!called) return std::unexpected(called.error());
    if (Status back = Revive(group, *leader); !back) return std::unexpected(back.error());
    return gap;
  }

  /// Starts a killed server, and waits until it has caught up.
  Status Revive(LocalGroup& group, std::size_t server) {
    group.servers().server(server).Start();
    const auto leader = group.Leader();
    if (!leader) return std::unexpected(leader.error());
    const auto target = group.State(*leader);
    if (!target) return std::unexpected(target.error());
    const bool caught_up = PollUntil(clock_, clock_.Now() + kPatience, milliseconds(20), [&] {
      const auto state = group.State(server);
      return state && state->index >= target->index;
    });
    if (!caught_up) return Fail(ErrorCode::kTimeout, "a restarted server doesn't catch up");
    return {};
  }

  Status KillFollower(const std::string& what, LocalGroup& group, PersistentWriter& writer) {
    double longest = 0;
    for (int kill = 0; kill < 3; ++kill) {
      const auto leader = group.Leader();
      if (!leader) return std::unexpected(leader.error());
      const std::size_t follower = (*leader + 1) % kServers;
      bool is_killed = false;
      const Instant began = clock_.Now();
      for (Instant last = began; last < began + seconds(2);) {
        if (!is_killed && last > began + milliseconds(300)) {
          is_killed = true;
          group.servers().server(follower).Kill();
          last = clock_.Now();  // To reap it is not the cluster's work.
        }
        if (Status written = writer.Write(*leader); !written) return written;
        const Instant now = clock_.Now();
        longest = std::max(longest, 1000 * Seconds(now - last));
        last = now;
      }
      if (Status back = Revive(group, follower); !back) return back;
    }
    report_.AtMost(what + ", a follower killed: longest gap", longest, 300, "ms");
    return {};
  }

  const RunOptions options_;
  const SystemClock clock_;
  Report report_;
  int kills_ = 0;
};

}  // namespace

int RunFailoverBench(const RunOptions& options) {
  FailoverBench bench(options);
  if (const Status done = bench.Run(); !done) {
    std::cerr << "almanac-bench: " << done.error().message << '\n';
    return 1;
  }
  return bench.Finish();
}

}  // namespace almanac::bench
