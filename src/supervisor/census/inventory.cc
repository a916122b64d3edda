// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/inventory.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "base/os/waiting.h"
#include "model/node.h"

namespace almanac::supervisor {
namespace {

/// For all data nodes together. One that takes longer, or is gone, has nothing beside its shards.
constexpr std::chrono::seconds kPatience{30};

/// Asked at once. A task for each data node would overflow the pool's queue in a large cluster.
constexpr std::size_t kAskedAtOnceMax = 16;

/// Answers as they come in from all data nodes. Shared with calls that outlive the wait.
struct Gathering {
  std::mutex mutex;
  Condition changed;
  std::deque<model::Node> unasked;  ///< Guarded by mutex, as what follows.
  std::size_t outstanding = 0;
  bool is_stopped = false;  ///< This server is stopping: silence says nothing of a data node.
  Inventory inventory;

  /// One data node after the other, until none is left.
  void AskOn(datanode::NodeObserver& observer, Instant since, const std::stop_token& stop) {
    std::unique_lock lock(mutex);
    while (!unasked.empty()) {
      const model::Node node = std::move(unasked.front());
      unasked.pop_front();
      lock.unlock();
      const auto listed = observer.List(node.tcp_address, since, stop);
      lock.lock();
      if (listed) {
        inventory.failures.erase(node.id);
        for (const auto& [shard, held] : *listed->value)
          inventory.copies[{shard, held.node}] = held;
      } else {
        const bool has_responded = listed.error().code == ErrorCode::kRejected;
        inventory.failures[node.id] =
            (has_responded ? "cannot list its shards: " : "unreachable: ") + listed.error().message;
      }
      if (!listed && listed.error().code == ErrorCode::kClosed) is_stopped = true;
      --outstanding;
      changed.NotifyAll();
    }
  }
};

}  // namespace

Result<Inventory> TakeInventory(const store::Store& store, datanode::NodeObserver& observer,
                                WorkerPool& pool, const Clock& clock, const std::stop_token& stop) {
  const auto view = store.view();
  const std::vector<model::Node>& nodes = view->cluster->public_state().data_nodes->nodes;
  const auto gathering = std::make_shared<Gathering>();
  gathering->unasked.assign(nodes.begin(), nodes.end());
  gathering->outstanding = nodes.size();
  for (const model::Node& node : nodes) {
    gathering->inventory.failures[node.id] = "unreachable: timed out";
  }
  const std::size_t wanted = std::min(nodes.size(), kAskedAtOnceMax);
  std::size_t askers = 0;
  const auto ask = [gathering, &observer, since = clock.Now(), stop] {
    gathering->AskOn(observer, since, stop);
  };
  while (askers < wanted && pool.Submit(ask)) ++askers;
  if (askers == 0 && wanted > 0) {
    return Fail(ErrorCode::kExhausted, "too many requests to data nodes are queued; retry later");
  }
  std::unique_lock lock(gathering->mutex);
  (void)gathering->changed.WaitUntil(lock, clock.Now() + kPatience, [&] {
    return gathering->outstanding == 0 || gathering->is_stopped;
  });
  gathering->unasked.clear();  // Nobody waits for their answers any more.
  if (gathering->is_stopped) return Fail(ErrorCode::kClosed, "this server is stopping");
  return gathering->inventory;
}

}  // namespace almanac::supervisor
