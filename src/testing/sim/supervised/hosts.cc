// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/supervised/hosts.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"
#include "datanode/marker.h"
#include "model/lookups.h"

namespace almanac::testing::sim {
namespace {

using enum copies::Outcome;

bool Lists(const SimHost& host, ShardId shard) {
  return host.copies.contains(shard) && host.copies.at(shard).opened != Opening::kFails;
}

/// The points that both copies have, with different values.
PointSet DifferingPoints(const SimCopy& a, const SimCopy& b) {
  PointSet differing;
  for (const SimCopy* copy : {&a, &b}) {
    for (const auto& [point, value] : copy->values) {
      if (a.ValueOf(point) != b.ValueOf(point)) differing.insert(point);
    }
  }
  return differing & a.points & b.points;
}

}  // namespace

SimHost& SimHosts::node(NodeId id) { return *std::ranges::find(hosts, id, &SimHost::id); }

SimHost& SimHosts::HostAt(const std::string& address) {
  return *std::ranges::find(hosts, address.substr(0, address.find(':')), &SimHost::name);
}

Result<SimHost*> SimHosts::Reach(const std::string& address, const std::stop_token& stop) {
  SimHost& host = HostAt(address);
  return host.Reach(address, seconds(5), stop).transform([&] { return &host; });
}

void SimHosts::Wait(Duration time, const std::stop_token& stop) const {
  static_cast<void>(datanode::PauseUnlessStopped(world_.clock(), time, stop));
}

datanode::PingResult SimHosts::Ping(const std::string& address) {
  const auto host = Reach(address);
  if (!host) return {std::unexpected(host.error()), host.error().code == ErrorCode::kUnavailable};
  if (address != (*host)->tcp()) return {datanode::Pong()};
  const gateway::ReadGate* gate = (*host)->gate();
  return {datanode::Pong{!(*host)->is_attached(),
                         gate == nullptr ? std::nullopt : ParseUnsigned(gate->start())}};
}

Result<datanode::HeldShards> SimHosts::List(const std::string& address, Duration patience,
                                            const std::stop_token& stop) {
  const Deadline deadline = now() + patience;
  const SimHost& host = HostAt(address);
  Status reached = host.Reach(address, patience, stop);
  while (reached && host.incoming_copies > 0) {
    if (now() >= deadline) return Fail(ErrorCode::kTimeout, "timed out");
    reached = host.Reach(address, deadline - now(), stop);
  }
  if (reached && on_list) on_list(address);
  if (reached) ++listings;
  return reached.transform([&] { return host.List(); });
}

datanode::NodeStatistics SimHosts::Read(const std::string& address, Duration patience,
                                        const std::stop_token& stop) {
  const SimHost& host = HostAt(address);
  if (!host.Reach(address, patience, stop) || !host.is_attached()) {
    return {{datanode::HandoffQueues::State::kUnreachable, {}, "no response"}};
  }
  ++readings;
  return host.Statistics();
}

std::unique_ptr<datanode::Connection> SimHosts::Connect(const std::string& address) {
  const SimHost& host = HostAt(address);
  return host.Reach(address, seconds(1)) ? host.Link() : nullptr;
}

supervisor::DiskCalls SimHosts::DiskCalls() {
  return {[this](const std::string& address, std::uint64_t epoch) {
            return Reach(address).and_then([&](SimHost* host) -> Status {
              if (now() < host->takes_markers_from) return Fail(ErrorCode::kRejected, "disk error");
              host->markers[datanode::MarkerOf(epoch)] = {};
              return {};
            });
          },
          [this](const std::string& address, std::uint64_t /*epoch*/) {
            return Reach(address).transform([](SimHost* /*host*/) { return kMarkerFileBytes; });
          },
          [this](const std::string& address, ShardId marker) {
            return Reach(address).transform([&](SimHost* host) { host->markers.erase(marker); });
          },
          [this](const std::string& address, const datanode::ShardPath& shard) {
            return Reach(address).and_then([&](SimHost* host) -> Status {
              if (host->copies[shard.id].opened != Opening::kFails) return {};
              return Fail(ErrorCode::kInvalid, "the copy failed to open");
            });
          },
          [this](const std::string& address, const datanode::ShardPath& shard, WallTime time) {
            return Reach(address).transform([&](SimHost* host) {
              const SimCopy copy = Stream(*host, shard.id);
              return copy.filed() > 0 && copy.first_flushed.unix_nanos <= time.unix_nanos;
            });
          }};
}

Result<bool> SimHosts::KnowsDatabase(const std::string& address, const std::string& database,
                                     std::stop_token stop) {
  return Reach(address, stop).transform([&](const SimHost* host) {
    return model::FindDatabase(MetadataOf(*host), database) != nullptr;
  });
}

SimCopy SimHosts::Stream(SimHost& host, ShardId shard) {
  if (!Lists(host, shard)) return {};
  if (host.copies.at(shard).Flush()) ++forced_flushes;
  SimCopy copy = host.copies.at(shard);
  copy.points = copy.visible();
  return copy;
}

copies::MergeReport SimHosts::Merge(const copies::Pair& pair, const copies::MergeOptions& options,
                                    copies::Progress& progress, std::stop_token stop) {
  const ShardId shard = pair.shard.id;
  if (options.mode == copies::Mode::kCompare) ++comparisons;
  if (unmergeable.contains(shard)) return {kRefused, "a damaged file"};
  Wait(shard == large_shard ? seconds(2) : comparison_time, stop);
  const auto source = Reach(pair.source, stop);
  if (!source) return {kRetry, source.error().message};
  if (!Lists(**source, shard)) return {kSourceUnlisted, "unlisted"};
  const SimCopy ours = Stream(**source, shard);
  if (ours.is_unflushed) return {kSourceUnflushed, pair.source + " cannot flush"};
  const auto target = Reach(pair.destination, stop);
  if (!target) return {kRetry, target.error().message};
  const SimCopy theirs = Stream(**target, shard);
  if (theirs.is_unflushed) return {kDestinationUnflushed, pair.destination + " cannot flush"};
  for (SimHost* read : {*source, *target}) {
    // A tail reads only the flushes.
    if (options.mode == copies::Mode::kTail || !read->copies.contains(shard)) continue;
    slow.CompactDuringRead(read->copies.at(shard), progress, world_.clock(), random(), stop);
  }
  PointSet lacking = ours.points - theirs.points;
  const PointSet differing = DifferingPoints(ours, theirs);
  copies::MergeReport report{
      .outcome = kDone,
      .missing = lacking.size(),
      .differing = differing.size(),
      .is_explained = options.explains_missing && (lacking - theirs.deleted).empty(),
      .source_version = ours.version(),
      .has_original_changed = ours.points != theirs.points};
  if (options.reads_whole && ours.points == theirs.points && differing.empty()) {
    for (const SimCopy* copy : {&ours, &theirs}) {
      report.equal.push_back({.digest = static_cast<std::uint64_t>(copy->modified.unix_nanos)});
    }
  }
  if (options.mode == copies::Mode::kSourceWins) lacking |= differing;
  if (options.mode == copies::Mode::kCompare || lacking.empty()) return report;
  return WriteLacking(pair, options, progress, stop, {ours, lacking}, report);
}

copies::MergeReport SimHosts::WriteLacking(const copies::Pair& pair,
                                           const copies::MergeOptions& options,
                                           copies::Progress& progress, const std::stop_token& stop,
                                           Gap gap, copies::MergeReport report) {
  auto& [ours, lacking] = gap;
  const ShardId shard = pair.shard.id;
  SimHost& source = HostAt(pair.source);
  SimHost& target = HostAt(pair.destination);
  if (lacking.size() > merged_values_max) return {kNeedsUpload, "partial write"};
  if (options.missing_max > 0 && lacking.size() > large_gap) return {kNeedsUpload, "a large gap"};
  if (slow.value_time > Duration()) {
    if (!slow.Write({pair, source, options.is_round}, lacking, world_.clock(), random(), stop))
      report.outcome = kOutrun;
    if (stop.stop_requested() || !source.copies.contains(shard)) return {kRetry, "interrupted"};
    ours = source.copies.at(shard);  // The recheck.
    lacking = lacking & ours.points;
  }
  if (target.latency_max > Duration::zero()) Wait(Between(random(), {}, milliseconds(100)), {});
  if (!source.answers() || !target.answers()) return {kRetry, "connection reset"};
  if (progress.why_not_write && !progress.why_not_write().empty()) return {kRetry, "unknown disk"};
  if (lacking.empty()) return report;
  if (on_transfer) on_transfer(shard, source.id, ours, lacking);
  report.has_created = !target.copies.contains(shard);
  if (!target.Write(shard, lacking)) {
    return {target.is_full ? kNoSpace : kRetry, "the write has failed"};
  }
  SimCopy& copy = target.copies.at(shard);
  for (const std::uint64_t point : (DifferingPoints(ours, copy) & lacking).List()) {
    copy.values[point] = ours.ValueOf(point);
  }
  report.written = lacking.size();
  merged_values += report.written;
  if (options.is_provisional && !options.is_round) late_values += report.written;
  return report;
}

copies::UploadReport SimHosts::Upload(const copies::Pair& pair,
                                      const copies::UploadOptions& options,
                                      copies::Progress& progress, std::stop_token stop) {
  const ShardId shard = pair.shard.id;
  if (!Reach(pair.source, stop) || !Reach(pair.destination, stop)) {
    return {kRetry, "connection refused", 0, true};
  }
  SimHost& source = HostAt(pair.source);
  SimHost& target = HostAt(pair.destination);
  if (!Lists(source, shard)) return {kSourceUnlisted, "unlisted", 0, true};
  SimCopy files = Stream(source, shard);
  if (files.is_unflushed) return {kSourceUnflushed, pair.source + " cannot flush", 0, true};
  ++uploads;
  slow.NoteRead(pair, now());
  const auto starts = std::pair(source.started(), target.started());
  // An upload replaces files of the same name.
  target.copies[shard] = {.modified = world_.clock().WallNow()};
  if (!files.deleted.empty() && !options.omits_tombstoned) return {kTombstones, "a tombstone"};
  if (!files.deleted.empty()) files.points.clear();
  most_copies_into_one_node = std::max(most_copies_into_one_node, ++target.incoming_copies);
  Wait(upload_time_min + Between(random(), upload_time_max / 100, upload_time_max), stop);
  const copies::Outcome outcome = during_upload ? during_upload(progress) : kDone;
  --target.incoming_copies;
  const std::uint64_t half = files.points.size() / 2;
  if (outcome != kDone) return {outcome, "the upload was interrupted", half};
  if (target.is_full) return {kNoSpace, "no space left on device", half};
  if (target.rejects_uploads) return {kNotAccepted, "the node did not take the files in", half};
  if (target.started() != starts.second) return {kRetry, "connection reset", half};
  const bool is_whole = source.answers() && source.started() == starts.first && target.answers() &&
                        !stop.stop_requested();
  if (!is_whole) files.points -= files.points.First(half + 1);
  if (on_transfer) on_transfer(shard, source.id, files, files.points);
  const WallTime end = world_.clock().WallNow();
  target.copies[shard] = {
      .points = files.points, .values = files.values, .modified = end, .first_flushed = end};
  if (!is_whole) return {kRetry, "connection reset", half};
  progress.bytes_uploaded += files.points.size();
  if (on_uploaded) on_uploaded();
  return {kDone, "", files.points.size()};
}

Result<bool> SimHosts::IsUnchanged(const std::string& address, const copies::ShardIdentity& shard,
                                   const std::string& version, std::stop_token stop) {
  return Reach(address, stop).transform([&](const SimHost* host) {
    return Lists(*host, shard.id) && host->copies.at(shard.id).version() == version;
  });
}

copies::IndexReport SimHosts::CheckIndex(const std::string& address,
                                         const copies::ShardIdentity& shard, copies::IndexMode mode,
                                         copies::Progress& /*progress*/, std::stop_token stop) {
  const auto host = Reach(address, stop);
  if (!host) return {kRetry, host.error().message};
  ++index_checks;
  if (unmergeable.contains(shard.id)) return {kRefused, "a damaged file"};
  if (!Lists(**host, shard.id)) return {kSourceUnlisted, "unlisted"};
  const std::uint64_t unindexed = Stream(**host, shard.id).unindexed;
  if (mode == copies::IndexMode::kCheck || unindexed == 0) return {kDone, "", unindexed};
  SimCopy& copy = (*host)->copies.at(shard.id);
  copy.Touch(world_.clock().WallNow());
  return {kDone, "", 0, std::exchange(copy.unindexed, 0)};
}

Status SimHosts::BeginProbe(const std::string& address, const copies::ShardIdentity& shard,
                            std::stop_token stop) {
  return Reach(address, stop).and_then([&](SimHost* host) -> Status {
    if (Lists(*host, shard.id)) return Fail(ErrorCode::kExists, "has a copy");
    if (!host->copies.try_emplace(shard.id).second)
      return Fail(ErrorCode::kInvalid, "failed to open");
    if (on_probed) on_probed();
    return host->answers() ? Status() : Fail(ErrorCode::kUnavailable, "connection reset");
  });
}

Status SimHosts::EndProbe(const std::string& address, ShardId /*shard*/,
                          const datanode::HeldShard* listed) {
  if (listed == nullptr || listed->size_bytes > datanode::kBytesWithoutAPointMax)
    return Fail(ErrorCode::kRejected, "has no empty copy");
  return Reach(address).transform([](SimHost* /*host*/) {});
}

Status SimHosts::Remove(const std::string& address, ShardId shard, std::stop_token stop) {
  return Reach(address, stop).transform([&](SimHost* host) {
    most_copies_into_one_node = std::max(most_copies_into_one_node, host->incoming_copies + 1);
    if (on_remove) on_remove(shard, host->id);
    host->copies.erase(shard);
  });
}

}  // namespace almanac::testing::sim
