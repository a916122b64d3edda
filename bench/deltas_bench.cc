// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Delta sync: what a change costs a client, and a thousand watchers, when the metadata is large.
//
// Layer: bench.
#include <algorithm>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include <sys/resource.h>

#include "almanac/meta_client.h"
#include "base/clock.h"
#include "base/numbers.h"
#include "bench/benchmarks.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/pollers.h"
#include "bench/raw_connection.h"
#include "bench/report.h"
#include "model/apply/retention_rules.h"
#include "testing/temporary_directory.h"

namespace almanac::bench {
namespace {

class DeltasBench {
 public:
  explicit DeltasBench(int groups)
      : groups_(groups), report_("deltas: one server, delta clients") {}

  Status Run() {
    if (Status up = Begin(none_, 0); !up) return up;
    if (Status up = Begin(large_, groups_); !up) return up;
    if (Status done = Writes(Change::kUser); !done) return done;
    if (Status done = Writes(Change::kNewGroup); !done) return done;
    report_.AtMost("full snapshots in place of a delta",
                   static_cast<double>(large_.client->freshness().delta_fallbacks), 0, "");
    none_.client.reset();
    none_.server.reset();
    large_.client.reset();
    return Watchers();
  }
  [[nodiscard]] int Finish() { return report_.Finish(); }

 private:
  static constexpr std::chrono::seconds kWaitMax{120};
  static constexpr int kWrites = 300;
  static constexpr unsigned kWatchers = 1'000;
  static constexpr int kChanges = 31;

  enum class Change { kUser, kNewGroup };

  /// A server, and a client that saves its metadata as a data node's does.
  struct Side {
    std::unique_ptr<LocalGroup> server;
    testing::TemporaryDirectory directory;
    std::unique_ptr<MetaClient> client;
    std::int64_t groups = 0;
  };

  static double Median(std::vector<double> values) {
    std::ranges::sort(values);
    return values[values.size() / 2];
  }
  [[nodiscard]] double MillisSince(Instant began) const {
    return std::chrono::duration<double, std::milli>(clock_.Now() - began).count();
  }

  static Status Begin(Side& side, int groups) {
    auto server = LocalGroup::Start(ProgramBeside("influxd-meta"), 1, {});
    if (!server) return std::unexpected(server.error());
    side.server = std::move(*server);
    side.groups = groups;
    if (Status filled = side.server->Fill(groups); !filled) return filled;
    MetaClientOptions options;
    options.servers = side.server->servers().HttpAddresses();
    options.directory = side.directory.path();
    options.call_timeout = kWaitMax;
    auto client = MetaClient::Create(std::move(options));
    if (!client) return Fail(ErrorCode::kInternal, client.error().message);
    side.client = std::move(*client);
    const auto opened = side.client->Open();
    return opened ? Status() : Fail(ErrorCode::kUnavailable, opened.error().message);
  }

  static bool Write(Side& side, Change change, int number) {
    if (change == Change::kUser) {
      return side.client->SetAdminPrivilege(kUser, number % 2 == 0).has_value();
    }
    return side.client->CreateShardGroup(kDatabase, kPolicy, side.groups++ * model::kHour)
        .has_value();
  }

  /// The two sides take turns, so that both meet the same load on the machine.
  Status Writes(Change change) {
    std::vector<double> with_none;
    std::vector<double> with_many;
    for (int i = 0; i < kWrites; ++i) {
      for (Side* side : {&none_, &large_}) {
        const Instant began = clock_.Now();
        if (!Write(*side, change, i)) return Fail(ErrorCode::kUnavailable, "a write failed");
        (side == &none_ ? with_none : with_many).push_back(MillisSince(began));
      }
    }
    const std::string what =
        change == Change::kUser ? "client write of a user" : "client write of a new group";
    report_.Figure(what + ", starting without groups (median)", Median(with_none), "ms");
    report_.Figure(what + ", " + std::to_string(groups_) + " groups (median)", Median(with_many),
                   "ms");
    report_.AtMost(what + ": ratio", Median(with_many) / Median(with_none), 1.5, "times");
    return {};
  }

  Status Watchers() {
    auto state = large_.server->State(0);
    if (!state) return std::unexpected(state.error());
    const model::Cluster start(std::move(*state), model::PrivateState{}, model::ShardIndex());
    auto connected = Pollers::Connect(large_.server->port(0), kWatchers, clock_);
    if (!connected) return std::unexpected(connected.error());
    Pollers& watchers = **connected;
    Status status = watchers.AskForDeltas(start.index().value(), start.public_digest().value);
    RawConnection writer(large_.server->port(0), kWaitMax);
    NewGroups changes(static_cast<std::uint64_t>(large_.groups));
    std::vector<double> delays;
    for (int i = 0; i < kChanges && status; ++i) {
      const Instant due = clock_.Now() + std::chrono::milliseconds(200);
      status = watchers.RunUntil([&] { return clock_.Now() >= due; }, kWaitMax);
      if (!status) return status;
      const std::uint64_t answers = watchers.answers() + kWatchers;
      const Instant sent = clock_.Now();
      const auto answer = writer.Ask(changes.Next(), kWaitMax);
      if (!answer || answer->status != 200) return Fail(ErrorCode::kUnavailable, "a change failed");
      status = watchers.RunUntil([&] { return watchers.answers() >= answers; }, kWaitMax);
      delays.push_back(MillisSince(sent));
      if (status) status = watchers.AskAgain();
    }
    if (!status) return status;
    const std::size_t bytes = watchers.bytes() / watchers.answers();
    report_.AtMost("bytes per new group and client, with the HTTP header",
                   static_cast<double>(bytes), 1000, "B");
    const auto plain = PlainFanOutMillis(bytes, kWatchers, kChanges, clock_);
    if (!plain) return std::unexpected(plain.error());
    report_.Figure("1,000 watchers: a plain writer sends as many bytes (median)", *plain, "ms");
    report_.Figure("1,000 watchers: from the command to the last one (median)", Median(delays),
                   "ms");
    report_.AtMost("1,000 watchers: ratio", Median(delays) / *plain, 2, "times");
    return {};
  }

  const int groups_;
  const SystemClock clock_;
  Report report_;
  Side none_;
  Side large_;
};

}  // namespace

int RunDeltasBench(const RunOptions& options) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);  // For the server, too.
  const auto groups = ParseUnsigned(options.groups.empty() ? "100000" : options.groups);
  if (!groups || *groups > 1'000'000) {
    std::cerr << "almanac-bench: -groups takes one number, at most 1000000\n";
    return 2;
  }
  DeltasBench bench(static_cast<int>(*groups));
  if (const Status done = bench.Run(); !done) {
    std::cerr << "almanac-bench: " << done.error().message << '\n';
    return 1;
  }
  return bench.Finish();
}

}  // namespace almanac::bench
