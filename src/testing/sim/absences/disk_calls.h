// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The calls by which a server marks the modelled disks, and compares and moves their copies.
//
// Layer: testing/sim.
#pragma once

#include <deque>
#include <stop_token>
#include <string>

#include "supervisor/copies/shard_copies.h"
#include "supervisor/disks/return_watch.h"
#include "testing/sim/absences/host.h"

namespace almanac::testing::sim::absences {

inline supervisor::DiskCalls CallsTo(std::deque<Host>& hosts) {
  const auto reach = [&hosts](const std::string& address) {
    Host& host = HostAt(hosts, address);
    return host.Reach(address, datanode::kSilenceMax).map([&] { return &host.disk; });
  };
  return {[reach](const std::string& address, std::uint64_t epoch, bool /*has_file*/) {
            return reach(address).map(
                [&](Disk* disk) { disk->markers[datanode::MarkerOf(epoch)] = true; });
          },
          [reach](const std::string& address, std::uint64_t /*epoch*/) {
            return reach(address).map([](Disk* /*disk*/) { return kMarkerFileBytes; });
          },
          [reach](const std::string& address, ShardId marker) {
            return reach(address).map([&](Disk* disk) { disk->markers.erase(marker); });
          },
          [reach](const std::string& address, const datanode::ShardPath& shard) {
            return reach(address).and_then([&](Disk* disk) -> Status {
              if (disk->copies[shard.id].opened != Opening::kFails) return {};
              return Fail(ErrorCode::kInvalid, "the copy failed to open");
            });
          },
          [reach](const std::string& address, const datanode::ShardPath& shard, WallTime time) {
            return reach(address).map([&](Disk* disk) {
              if (!disk->copies.contains(shard.id)) return false;
              Copy& copy = disk->copies.at(shard.id);
              copy.Flush();
              return copy.file_bytes() > 0 && copy.first_flushed.unix_nanos <= time.unix_nanos;
            });
          }};
}

class Copies final : public supervisor::copies::ShardCopies {
 public:
  using Outcome = supervisor::copies::Outcome;
  using Pair = supervisor::copies::Pair;
  using Progress = supervisor::copies::Progress;
  using Shard = supervisor::copies::ShardIdentity;

  Copies(std::deque<Host>& hosts, const Clock& clock) : hosts_(hosts), clock_(clock) {}

  supervisor::copies::MergeReport Merge(const Pair& pair,
                                        const supervisor::copies::MergeOptions& options, Progress&,
                                        std::stop_token stop) override {
    const auto source = Reach(pair.source, stop);
    const auto destination = Reach(pair.destination, stop);
    if (!source || !destination) return {Outcome::kRetry};
    const ShardId shard = pair.shard.id;
    if (!(*source)->List().contains(shard)) return {Outcome::kSourceUnlisted};
    for (Disk* disk : {*source, *destination}) {
      if (disk->copies.contains(shard)) disk->copies.at(shard).Flush();
    }
    const Points read = (*source)->PointsOf(shard);
    const Points missing = read & ~(*destination)->PointsOf(shard);
    supervisor::copies::MergeReport report{
        .outcome = Outcome::kDone, .missing = missing.count(), .source_version = read.to_string()};
    if (!Reach(pair.source, stop)) return {Outcome::kRetry};
    if (options.mode == supervisor::copies::Mode::kCompare || missing.none()) return report;
    if (!Reach(pair.destination, stop)) return {Outcome::kRetry};
    report.has_created = !(*destination)->copies.contains(shard);
    if (!(*destination)->Write(shard, missing, clock_.WallNow())) return {Outcome::kRetry};
    report.written = missing.count();
    return report;
  }
  supervisor::copies::IndexReport CheckIndex(const std::string&, const Shard&,
                                             supervisor::copies::IndexMode, Progress&,
                                             std::stop_token) override {
    return {Outcome::kDone};
  }

  /// The modelled nodes always have the newest metadata.
  Result<bool> KnowsDatabase(const std::string& node, const std::string&,
                             std::stop_token stop) override {
    return Reach(node, stop).map([](Disk* /*disk*/) { return true; });
  }
  supervisor::copies::UploadReport Upload(const Pair& pair,
                                          const supervisor::copies::UploadOptions&, Progress&,
                                          std::stop_token stop) override {
    const auto source = Reach(pair.source, stop);
    if (!source) return {Outcome::kRetry, "", 0, true};
    const ShardId shard = pair.shard.id;
    if (!(*source)->List().contains(shard)) return {Outcome::kSourceUnlisted, "", 0, true};
    (*source)->copies.at(shard).Flush();
    const Copy read = (*source)->copies.at(shard);
    const auto destination = Reach(pair.destination, stop);
    if (!destination) return {Outcome::kRetry, "", 0, true};
    (*destination)->copies[shard] = {
        .files = read.files, .modified = clock_.WallNow(), .first_flushed = clock_.WallNow()};
    return {Outcome::kDone, "", read.file_bytes()};
  }
  Result<bool> IsUnchanged(const std::string& node, const Shard& shard, const std::string& version,
                           std::stop_token stop) override {
    return Reach(node, stop).map([&](Disk* disk) {
      return disk->PointsOf(shard.id).to_string() == version;
    });
  }
  Status BeginProbe(const std::string& node, const Shard& shard, std::stop_token stop) override {
    return Reach(node, stop).and_then([&](Disk* disk) -> Status {
      if (disk->copies.try_emplace(shard.id).second) return {};
      const bool is_open = disk->copies.at(shard.id).opened != Opening::kFails;
      return Fail(is_open ? ErrorCode::kExists : ErrorCode::kInvalid, "the node has a copy");
    });
  }
  Status EndProbe(const std::string&, ShardId, const datanode::HeldShard* listed) override {
    if (listed != nullptr && listed->size_bytes == 0) return {};
    return Fail(ErrorCode::kRejected, "the node has no empty copy");
  }
  Status Remove(const std::string& node, ShardId shard, std::stop_token stop) override {
    return Reach(node, stop).map([&](Disk* disk) { disk->copies.erase(shard); });
  }

 private:
  [[nodiscard]] Result<Disk*> Reach(const std::string& address, const std::stop_token& stop) const {
    Host& host = HostAt(hosts_, address);
    const Status reached = host.Reach(host.tcp(), seconds(5));
    if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    return reached.map([&] { return &host.disk; });
  }

  std::deque<Host>& hosts_;
  const Clock& clock_;
};

}  // namespace almanac::testing::sim::absences
