// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The calls by which a server marks the modelled disks, and compares their copies.
//
// Layer: testing/sim.
#pragma once

#include <deque>
#include <stop_token>
#include <string>

#include "server/shards/copies/shard_copies.h"
#include "server/shards/disks/return_watch.h"
#include "testing/sim/absences/host.h"

namespace almanac::testing::sim::absences {

inline server::DiskCalls CallsTo(std::deque<Host>& hosts) {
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

/// It has only what the verifier needs.
class Comparisons final : public server::copies::ShardCopies {
 public:
  using Outcome = server::copies::Outcome;
  using Pair = server::copies::Pair;
  using Progress = server::copies::Progress;
  using Shard = server::copies::ShardIdentity;

  explicit Comparisons(std::deque<Host>& hosts) : hosts_(hosts) {}

  server::copies::MergeReport Merge(const Pair& pair, const server::copies::MergeOptions&,
                                    Progress&, std::stop_token stop) override {
    Host& source = HostAt(hosts_, pair.source);
    Host& destination = HostAt(hosts_, pair.destination);
    const auto reaches = [&](const Host& host) {
      return host.Reach(host.tcp(), seconds(5)) && !stop.stop_requested();
    };
    if (!reaches(source) || !reaches(destination)) return {Outcome::kRetry};
    const ShardId shard = pair.shard.id;
    if (!source.disk.List().contains(shard)) return {Outcome::kSourceUnlisted};
    for (Host* host : {&source, &destination}) {
      if (host->disk.copies.contains(shard)) host->disk.copies.at(shard).Flush();
    }
    const Points missing = source.disk.PointsOf(shard) & ~destination.disk.PointsOf(shard);
    return {.outcome = reaches(source) ? Outcome::kDone : Outcome::kRetry,
            .missing = missing.count()};
  }
  server::copies::IndexReport CheckIndex(const std::string&, const Shard&,
                                         server::copies::IndexMode, Progress&,
                                         std::stop_token) override {
    return {Outcome::kDone};
  }

  Result<bool> KnowsDatabase(const std::string&, const std::string&, std::stop_token) override {
    return NotModelled();
  }
  server::copies::UploadReport Upload(const Pair&, const server::copies::UploadOptions&, Progress&,
                                      std::stop_token) override {
    return {Outcome::kRefused};
  }
  Result<bool> IsUnchanged(const std::string&, const Shard&, const std::string&,
                           std::stop_token) override {
    return NotModelled();
  }
  Status BeginProbe(const std::string&, const Shard&, std::stop_token) override {
    return NotModelled();
  }
  Status EndProbe(const std::string&, ShardId, const datanode::HeldShard*) override {
    return NotModelled();
  }
  Status Remove(const std::string&, ShardId, std::stop_token) override { return NotModelled(); }

 private:
  static tl::unexpected<Error> NotModelled() {
    return Fail(ErrorCode::kRejected, "this simulation runs no jobs");
  }

  std::deque<Host>& hosts_;
};

}  // namespace almanac::testing::sim::absences
