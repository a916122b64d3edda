// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/erasure.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "base/numbers.h"
#include "base/text/valid_utf8.h"
#include "datanode/point_encoder.h"
#include "datanode/upload.h"
#include "gateway/deletes/shard_files.h"

namespace almanac::gateway {
namespace {

/// A round is repeated if a compaction has replaced a file before the node loaded its tombstones.
constexpr int kErasureRoundsMax = 10;
/// For a query that has begun after the statement. New reads wait for at most the second time.
constexpr std::chrono::seconds kLateReaderPatience{30};
constexpr std::chrono::seconds kBarredReadsMax{2};
constexpr std::size_t kSeriesPerStatement = 100;

using SeriesSet = std::set<std::string>;

/// A reopening waits for the readers with the shard locked, and empties the results of those that
/// are just starting. So it begins only while there are none.
Result<Traffic::Ticket> BarReaders(Session& session, ShardId shard) {
  const SessionEnvironment& env = session.env();
  for (const Instant deadline = env.clock.Now() + kLateReaderPatience;;) {
    Traffic::Ticket bar =
        env.traffic.Bar({Traffic::Kind::kRead, {session.order().database}, {shard}});
    const Instant began = env.clock.Now();
    const auto find_reader = [&] { return session.FindReader({shard}, began); };
    Status left = session.Await(find_reader, began + kBarredReadsMax);
    if (left) return bar;
    bar.reset();
    if (left.error().code == ErrorCode::kTimeout && began < deadline)
      left = session.Await(find_reader, deadline);
    if (!left) return std::unexpected(left.error());
  }
}

/// Once it has written a tombstone, it goes on even if the session ends.
Status WriteAndReopen(Session& session, const wire::OrderedShard& shard,
                      const std::vector<FileErasure>& erasures) {
  const SessionEnvironment& env = session.env();
  const ShardFiles files(env.files, session.DirectoryOf(shard));
  const Result<Traffic::Ticket> bar = BarReaders(session, shard.id);
  if (!bar) return std::unexpected(bar.error());
  Status step;
  for (const FileErasure& erasure : erasures) {
    if (step) step = files.Write(erasure);
  }
  if (step) step = files.RemoveOrphans();
  if (step) step = datanode::ReopenShard(env.node, env.address, shard.id);
  const Status cleared = files.RemoveOrphans();
  return step ? cleared : step;
}

class Erasure {
 public:
  explicit Erasure(Session& session) : session_(session), selection_(session.statement()) {}

  Status Run(const std::vector<ShardId>& shards) {
    for (const wire::OrderedShard& shard : session_.order().shards) {
      if (!std::ranges::binary_search(shards, shard.id)) continue;
      Status erased = session_.HasDirectory(shard).and_then(
          [&](bool has_it) { return has_it ? EraseInShard(shard) : Status(); });
      if (!erased) return erased;
    }
    std::erase_if(emptied_, [this](const std::string& series) { return kept_.contains(series); });
    // The points are gone in any case. Without the hold, a write could make the node hang.
    if (session_.statement().has_time() && !emptied_.empty() && session_.is_holding() &&
        SearchOtherShards())
      DropEmptiedSeries();
    return {};
  }

 private:
  /// `known` are the files that have no named point left.
  Result<std::vector<FileErasure>> PlanNewFiles(const ShardFiles& files, bool skips_flushes,
                                                std::set<tsm::FileName>* known) {
    const tsm::TimeRange times{session_.statement().first, session_.statement().last};
    std::vector<FileErasure> erasures;
    for (bool is_complete = false; !std::exchange(is_complete, true);) {
      const auto names = files.List();
      // Only a listing from before the client's reply is free of later points.
      const Status listed = names.and_then([this](const auto&) { return session_.Proceed(); });
      if (!listed) return std::unexpected(listed.error());
      for (const tsm::FileName& name : *names) {
        if (name.is_tombstone || (skips_flushes && name.sequence == 1) ||
            !known->insert(name).second)
          continue;
        auto erasure = files.Plan(name, selection_, times, &kept_);
        if (!erasure && erasure.error().code != ErrorCode::kNotFound)
          return std::unexpected(erasure.error());
        is_complete = is_complete && erasure.has_value();
        if (erasure && *erasure) erasures.push_back(std::move(**erasure));
      }
    }
    return erasures;
  }

  Status EraseInShard(const wire::OrderedShard& shard) {
    const ShardFiles files(session_.env().files, session_.DirectoryOf(shard));
    std::set<tsm::FileName> known;
    for (int round = 0; round < kErasureRoundsMax; ++round) {
      // The files that are flushed after the first round have only writes that race the statement.
      const auto erasures = PlanNewFiles(files, round > 0, &known);
      if (!erasures || erasures->empty()) return erasures.transform([](const auto&) {});
      for (const FileErasure& erasure : *erasures) {
        for (const std::string& key : std::views::keys(erasure.whole_keys.ranges()))
          emptied_.emplace(datanode::KeyParts::Of(key).series);
      }
      // The node reports no failure of a reopening, but it streams only a shard that is open.
      Status loaded = WriteAndReopen(session_, shard, *erasures).and_then([&] {
        return session_.Flush(shard);
      });
      if (!loaded) return loaded;
    }
    return Fail(ErrorCode::kTimeout,
                "the node keeps compacting shard " + std::to_string(shard.id.value()));
  }

  /// All of the database's shards on this node, the newest first.
  Result<std::map<ShardId, std::string, std::greater<>>> ListShards() const {
    const SessionEnvironment& env = session_.env();
    const std::string root = JoinPath(env.config.directories.at(0), session_.order().database);
    const auto policies = env.files.List(root);
    if (!policies) return std::unexpected(policies.error());
    std::map<ShardId, std::string, std::greater<>> shards;
    for (const DirectoryEntry& policy : *policies) {
      if (policy.name == "_series") continue;
      const auto entries = env.files.List(JoinPath(root, policy.name));
      if (!entries) return std::unexpected(entries.error());
      for (const DirectoryEntry& entry : *entries) {
        if (const auto id = ParseUnsigned(entry.name)) shards[ShardId(*id)] = policy.name;
      }
    }
    return shards;
  }

  /// Moves each series that has a point anywhere on the node to `kept_`. False if that is unknown.
  bool SearchOtherShards() {
    const auto shards = ListShards();
    if (!shards) return false;
    for (const auto& [id, policy] : *shards) {
      if (emptied_.empty()) break;
      const wire::OrderedShard shard{id, policy};
      const ShardFiles files(session_.env().files, session_.DirectoryOf(shard));
      if (!session_.is_holding() || (HasLog(shard) && !session_.Flush(shard))) return false;
      const auto names = files.List();
      const auto is_scanned = [&](const tsm::FileName& name) {
        return name.is_tombstone || files.Scan(name, selection_, [this](auto key, const auto&) {
          emptied_.erase(*kept_.emplace(datanode::KeyParts::Of(key).series).first);
        });
      };
      if (!names || !std::ranges::all_of(*names, is_scanned)) return false;
    }
    return true;
  }

  /// Also true if it is unknown.
  [[nodiscard]] bool HasLog(const wire::OrderedShard& shard) const {
    FileSystem& files = session_.env().files;
    const std::string directory = session_.DirectoryOf(shard, /*of_log=*/true);
    const auto segments = files.List(directory);
    return !segments || std::ranges::any_of(*segments, [&](const DirectoryEntry& segment) {
      return files.Stat(JoinPath(directory, segment.name)).value_or(FileStatus{.size = 1}).size > 0;
    });
  }

  /// The node's own statement takes a series out of the index, and with the last one the types of
  /// the fields. It cannot hang for series without any point.
  void DropEmptiedSeries() {
    struct Measurement {
      std::vector<std::map<std::string, std::string>> emptied;
      std::set<std::string> keys;
      bool keeps_series = false;
    };
    std::map<std::string, Measurement> measurements;
    for (const SeriesSet* set : {&emptied_, &kept_}) {
      for (const std::string& series : *set) {
        const std::string name = datanode::KeyParts{series, {}}.QueriedMeasurement();
        if (!IsPrintable(name) || (set == &kept_ && !measurements.contains(name))) continue;
        Measurement& measurement = measurements[name];
        auto tags = TagsOfSeries(series);
        measurement.keys.insert_range(std::views::keys(tags));
        measurement.keeps_series = set == &kept_;
        if (set == &emptied_ && IsPrintable(series)) measurement.emptied.push_back(std::move(tags));
      }
    }
    for (const auto& [name, measurement] : measurements) {
      influxql::Delete narrow = session_.statement();
      narrow.sources = {{name}};
      if (!measurement.keeps_series && !RunWhileHolding(narrow)) return;
      if (!measurement.keeps_series || !std::ranges::all_of(measurement.keys, IsPrintable))
        continue;
      for (const auto chunk : measurement.emptied | std::views::chunk(kSeriesPerStatement)) {
        influxql::TagCondition any{influxql::TagCondition::Kind::kAny};
        for (const auto& tags : chunk) any.parts.push_back(ExactCondition(tags, measurement.keys));
        narrow.tags = {.parts = {session_.statement().tags, std::move(any)}};
        if (!RunWhileHolding(narrow)) return;
      }
    }
  }

  static influxql::TagCondition ExactCondition(const std::map<std::string, std::string>& tags,
                                               const std::set<std::string>& keys) {
    influxql::TagCondition all;
    for (const std::string& key : keys) {
      all.parts.push_back({.kind = influxql::TagCondition::Kind::kEquals,
                           .key = key,
                           .value = tags.contains(key) ? tags.at(key) : "",
                           .is_cast = true});
    }
    return all;
  }

  /// Whether a statement can name it.
  static bool IsPrintable(const std::string& name) {
    return ValidUtf8Bytes(name) == name.size() && !name.contains('\0') && !name.contains('\r');
  }

  bool RunWhileHolding(const influxql::Delete& statement) {
    return session_.is_holding() && session_.RunOnNode(statement);
  }

  Session& session_;
  const Selection selection_;
  SeriesSet emptied_;  ///< They have lost all points of a field in some file.
  SeriesSet kept_;     ///< The selected series that are known to keep points.
};

}  // namespace

Status EraseByTombstones(Session& session, const std::vector<ShardId>& shards) {
  return Erasure(session).Run(shards);
}

Status ReloadTombstones(Session& session) {
  for (const wire::OrderedShard& shard : session.order().shards) {
    const auto names = session.HasDirectory(shard).and_then([&](bool has_it) {
      return has_it && shard.has_copy
                 ? ShardFiles(session.env().files, session.DirectoryOf(shard)).List()
                 : std::set<tsm::FileName>();
    });
    if (!names) return std::unexpected(names.error());
    if (std::ranges::none_of(*names, &tsm::FileName::is_tombstone)) continue;
    if (Status loaded = WriteAndReopen(session, shard, {}); !loaded) return loaded;
  }
  return {};
}

}  // namespace almanac::gateway
