// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/whole_moves.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "model/lookups.h"
#include "supervisor/jobs/driver/task_gates.h"

namespace almanac::supervisor {
namespace {

/// The task's shard if the task belongs in a move; otherwise an empty view.
model::ShardView MovingShard(const model::Cluster& cluster, const model::ShardTask& task) {
  const model::ShardView shard = model::FindShard(cluster, task.shard);
  const bool moves = shard && task.kind <= model::TaskKind::kDrop &&
                     model::RulesOf(cluster).IsTogether(shard.database->name);
  return moves ? shard : model::ShardView();
}

void SortByMove(const model::Cluster& cluster, WallTime now, bool restores_replicas,
                std::vector<model::ShardTask>* tasks) {
  struct Place {
    std::size_t first;
    bool is_written = false;
  };
  std::map<const model::Database*, Place> places;
  for (std::size_t i = 0; i < tasks->size(); ++i) {
    const model::ShardView shard = MovingShard(cluster, (*tasks)[i]);
    if (!shard) continue;
    Place& place = places.try_emplace(shard.database, Place{i}).first->second;
    if (shard.group->Covers(now.unix_nanos) && (*tasks)[i].bytes > 0) place.is_written = true;
  }
  // A task's sort key: whether it is not urgent, the position of its database's first task, its
  // rank within the database, and its own position.
  std::vector<std::tuple<bool, std::size_t, model::UnixNanos, std::size_t>> order;
  order.reserve(tasks->size());
  for (std::size_t i = 0; i < tasks->size(); ++i) {
    const model::ShardView shard = MovingShard(cluster, (*tasks)[i]);
    if (!shard) {
      order.emplace_back((*tasks)[i].kind != model::TaskKind::kRefill, i, 0, i);
    } else if (const Place& place = places.at(shard.database); restores_replicas) {
      order.emplace_back(!place.is_written, place.first, ~shard.group->effective_end(), i);
    } else {
      order.emplace_back(true, place.first, IsCurrent(shard, now) ? 1 : 0, i);
    }
  }
  std::ranges::sort(order);
  std::vector<model::ShardTask> sorted;
  sorted.reserve(order.size());
  for (const auto& each : order) sorted.push_back(std::move((*tasks)[std::get<3>(each)]));
  *tasks = std::move(sorted);
}

}  // namespace

std::vector<model::DatabaseMove> GroupIntoMoves(const model::Cluster& cluster, WallTime now,
                                                bool restores_replicas,
                                                std::vector<model::ShardTask>* tasks,
                                                model::SetHomes* homes) {
  SortByMove(cluster, now, restores_replicas, tasks);
  std::vector<model::DatabaseMove> moves;
  std::map<std::string, std::size_t> positions;
  for (model::ShardTask& task : *tasks) {
    const model::ShardView shard = MovingShard(cluster, task);
    if (!shard) continue;
    if (positions.try_emplace(shard.database->name, moves.size()).second) {
      model::DatabaseMove& move = moves.emplace_back(model::DatabaseMove{shard.database->name});
      const model::DatabaseHomes* stored = model::RulesOf(cluster).Find(move.database);
      if (stored != nullptr) move.homes = move.former_homes = stored->homes;
    }
    task.move = static_cast<std::uint32_t>(moves.size());
  }
  for (const model::DatabaseHomes& each : homes->databases) {
    const auto found = positions.find(each.database);
    if (found != positions.end()) moves[found->second].homes = each.homes;
  }
  std::erase_if(homes->databases, [&](const model::DatabaseHomes& each) {
    return positions.contains(each.database);
  });
  return moves;
}

}  // namespace almanac::supervisor
