// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Long polls as unmodified data nodes send them: how late the last of many is, beside what sending
// the same bytes costs; and what they cost in memory.
//
// Layer: bench.
#include <algorithm>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include <sys/resource.h>

#include "base/clock.h"
#include "bench/benchmarks.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/pollers.h"
#include "bench/raw_connection.h"
#include "bench/report.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kPatience{60};
/// Groups whose metadata are 107 KB, and 5.7 MB.
constexpr int kGroupsFor107KB = 1'690;
constexpr int kGroupsFor5700KB = 82'300;

double Millis(Duration d) { return std::chrono::duration<double, std::milli>(d).count(); }

class WatchersBench {
 public:
  explicit WatchersBench(const RunOptions& options)
      : options_(options), report_("watchers: raw long polls of one server") {}

  Status Run() {
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);  // For the server, too.
    if (Status done = ManySmall(); !done) return done;
    if (Status done = FewLarge(); !done) return done;
    return ManyHeld(10'000);
  }
  [[nodiscard]] int Finish() { return report_.Finish(); }

 private:
  struct Setting {
    std::unique_ptr<LocalGroup> group;
    std::unique_ptr<Pollers> pollers;
    std::unique_ptr<RawConnection> writer;
    std::uint64_t index = 0;
    std::size_t bytes = 0;  ///< Of the metadata.
  };

  Result<Setting> Begin(int groups, unsigned pollers) {
    Setting setting;
    auto group = LocalGroup::Start(ProgramBeside("influxd-meta"), 1, {});
    if (!group) return std::unexpected(group.error());
    setting.group = std::move(*group);
    if (Status filled = setting.group->Fill(groups); !filled) {
      return std::unexpected(filled.error());
    }
    // Without what filling it has cost.
    if (Status up = setting.group->RestartWith("snapshot-log-bytes", "65536"); !up) {
      return std::unexpected(up.error());
    }
    setting.writer = std::make_unique<RawConnection>(setting.group->port(0), kPatience);
    const auto answer = setting.writer->Ask(GetRequest("/?index=0"), kPatience);
    const auto state = setting.group->State(0);
    if (!answer || !state) return Fail(ErrorCode::kUnavailable, "no state");
    setting.bytes = answer->body.size();
    setting.index = state->index.value();
    auto connected = Pollers::Connect(setting.group->port(0), pollers, clock_);
    if (!connected) return std::unexpected(connected.error());
    setting.pollers = std::move(*connected);
    if (Status asked = setting.pollers->Ask(setting.index); !asked) {
      return std::unexpected(asked.error());
    }
    return setting;
  }

  /// One change, while the pollers are read.
  Status Change(Setting& setting) {
    const std::string_view request = toggles_.Next(changes_++);
    ++setting.index;
    const auto answer = setting.writer->Ask(request, kPatience);
    if (!answer || answer->status != 200) return Fail(ErrorCode::kUnavailable, "a change failed");
    return {};
  }

  Status ManySmall() {
    constexpr unsigned kPollers = 1'000;
    constexpr int kChanges = 50;
    auto setting = Begin(kGroupsFor107KB, kPollers);
    if (!setting) return std::unexpected(setting.error());
    Pollers& pollers = *setting->pollers;
    std::vector<double> delays;
    const double cpu = setting->group->Use(0).cpu_seconds;
    const Instant began = clock_.Now();
    for (int i = 0; i < kChanges; ++i) {
      const Instant due = began + i * milliseconds(100);
      if (Status waited = pollers.RunUntil([&] { return clock_.Now() >= due; }, kPatience);
          !waited) {
        return waited;
      }
      const Instant sent = clock_.Now();
      if (Status changed = Change(*setting); !changed) return changed;
      const Status all =
          pollers.RunUntil([&] { return pollers.lowest_index() >= setting->index; }, kPatience);
      if (!all) return all;
      delays.push_back(Millis(clock_.Now() - sent));
    }
    const double span = Millis(clock_.Now() - began) / 1000;
    std::ranges::sort(delays);
    const auto plain = PlainFanOutMillis(setting->bytes, kPollers, 15, clock_);
    if (!plain) return std::unexpected(plain.error());
    const std::string what = "1,000 pollers, " + std::to_string(setting->bytes / 1000) + " KB";
    report_.Figure(what + ": changes/s", kChanges / span, "/s");
    report_.Figure(what + ": server's processor per change",
                   1000 * (setting->group->Use(0).cpu_seconds - cpu) / kChanges, "ms");
    report_.Figure(what + ": a plain writer sends the same (median)", *plain, "ms");
    report_.Figure(what + ": the last poller has it, maximum", delays.back(), "ms");
    report_.AtMost(what + ": the last poller has it, median", delays[delays.size() / 2], 2 * *plain,
                   "ms");
    return {};
  }

  Status FewLarge() {
    constexpr unsigned kPollers = 100;
    const int changes = std::max(options_.seconds / 2, 3);
    auto setting = Begin(kGroupsFor5700KB, kPollers);
    if (!setting) return std::unexpected(setting.error());
    setting->group->ForgetPeak(0);
    Pollers& pollers = *setting->pollers;
    std::size_t delivered = 0;
    std::vector<double> delays;
    const Instant began = clock_.Now();
    for (int i = 0; i < changes; ++i) {
      const Instant due = began + i * seconds(2);
      if (Status waited = pollers.RunUntil([&] { return clock_.Now() >= due; }, kPatience);
          !waited) {
        return waited;
      }
      const Instant sent = clock_.Now();
      if (Status changed = Change(*setting); !changed) return changed;
      const Instant next = due + seconds(2);
      const Status all = pollers.RunUntil(
          [&] { return pollers.lowest_index() >= setting->index || clock_.Now() >= next; },
          kPatience);
      if (!all) return all;
      delays.push_back(Millis(clock_.Now() - sent));
      delivered += pollers.count_at(setting->index);
    }
    const std::string what =
        "100 pollers, " + std::to_string(setting->bytes / 1000) + " KB, a change every 2 s";
    report_.Figure(what + ": the last poller has it, maximum", std::ranges::max(delays), "ms");
    report_.AtLeast(what + ": delivered before the next change",
                    100.0 * static_cast<double>(delivered) / kPollers / changes, 100, "%");
    report_.AtMost(what + ": server's memory at its peak", setting->group->Use(0).resident_peak_mb,
                   300, "MB");
    return {};
  }

  Status ManyHeld(unsigned count) {
    auto setting = Begin(kGroupsFor107KB, 1);
    if (!setting) return std::unexpected(setting.error());
    const double before = setting->group->Use(0).resident_mb;
    auto held = Pollers::Connect(setting->group->port(0), count, clock_);
    if (!held) return std::unexpected(held.error());
    if (Status asked = (*held)->Ask(setting->index); !asked) return asked;
    // Answered behind all that was sent before, on each of the server's loops.
    if (Status idle = (*held)->RunUntil(
            [&, until = clock_.Now() + seconds(2)] { return clock_.Now() >= until; }, kPatience);
        !idle) {
      return idle;
    }
    const double after = setting->group->Use(0).resident_mb;
    const std::string what = std::to_string(count) + " held polls";
    report_.AtMost(what + ": server's memory for each", (after - before) * 1024 / count, 4, "KB");
    return Stall(*setting, **held, what);
  }

  /// What a change that concerns all of them costs somebody else.
  Status Stall(Setting& setting, Pollers& held, const std::string& what) {
    setting.pollers.reset();
    const Instant sent = clock_.Now();
    if (Status changed = Change(setting); !changed) return changed;
    RawConnection other(setting.group->port(0), kPatience);
    double slowest = 0;
    const std::string ping = GetRequest("/ping");
    const Status all = held.RunUntil(
        [&] {
          const Instant asked = clock_.Now();
          if (other.Ask(ping, kPatience)) slowest = std::max(slowest, Millis(clock_.Now() - asked));
          return held.lowest_index() >= setting.index;
        },
        kPatience);
    if (!all) return all;
    report_.Figure(what + ": all have a change after", Millis(clock_.Now() - sent), "ms");
    report_.Figure(what + ": slowest /ping of somebody else meanwhile", slowest, "ms");
    return {};
  }

  const RunOptions options_;
  const SystemClock clock_;
  const AdminToggles toggles_;
  Report report_;
  std::uint64_t changes_ = 0;
};

}  // namespace

int RunWatchersBench(const RunOptions& options) {
  WatchersBench bench(options);
  if (const Status done = bench.Run(); !done) {
    std::cerr << "almanac-bench: " << done.error().message << '\n';
    return 1;
  }
  return bench.Finish();
}

}  // namespace almanac::bench
