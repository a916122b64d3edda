// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Everything that is measured, in the text form that Prometheus reads.
//
// Layer: server/metrics. Nothing is counted here: numbers are collected when they are asked for.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "consensus/measurements.h"
#include "server/announcements/announcement_table.h"
#include "server/health/gather.h"
#include "server/membership/member.h"
#include "server/metrics/request_counters.h"
#include "server/watch/watch_hub.h"
#include "store/store.h"

namespace almanac::supervisor {
class Census;
class JobDriver;
class Verifier;
}  // namespace almanac::supervisor

namespace almanac::server {

/// Where the numbers come from; borrowed.
struct MetricsSources {
  const store::Store& store;
  const Member& member;
  const WatchHub& hub;
  const AnnouncementTable& announcements;
  const supervisor::Census& census;
  const supervisor::JobDriver& jobs;
  const supervisor::Verifier& verifier;
  HealthSources health;
  const consensus::Measurements& consensus;
  const RequestCounters& requests;
  /// Empty without TLS.
  std::function<std::optional<std::chrono::sys_seconds>()> certificate_expiry;
  std::function<std::size_t()> open_connections;
  std::string version;
  WallTime started;
  std::function<WallTime()> now;
};

inline constexpr const char* kMetricsContentType = "text/plain; version=0.0.4; charset=utf-8";

/// Text form 0.0.4. docs/monitoring.md has the names.
[[nodiscard]] std::string MetricsText(const MetricsSources& sources);

}  // namespace almanac::server
