// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What is passing the gateway to its node, and what a delete bars from that.
//
// Layer: gateway. No I/O.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::gateway {

/// Thread-safe.
class Traffic {
 public:
  enum class Kind : std::uint8_t {
    kClientWrite,
    kPeerWrite,
    kRead,
    kBackup,
    kAnyWrite,  ///< Only for bars. It refuses both kinds of writes, whereas the first kind holds
                ///< them.
  };
  /// Without a database and a shard, it may concern any. The shards of a bar or a question are
  /// sorted.
  struct Scope {
    Kind kind = Kind::kRead;
    std::vector<std::string> databases{};
    std::vector<ShardId> shards{};
  };

 private:
  struct Entry {
    Scope scope;
    Instant began;
    Instant until;
  };
  struct Ender {
    Traffic* traffic;
    std::list<Entry>* list;
    std::list<Entry>::iterator entry;
    void operator()(Traffic* /*unused*/) const { traffic->End(*list, entry); }
  };

 public:
  /// A pass or a bar lasts until its ticket is destroyed, which must not outlive the traffic.
  using Ticket = std::unique_ptr<Traffic, Ender>;

  /// `clock` must outlive it.
  explicit Traffic(const Clock& clock) : clock_(clock) { written_at_.fill(clock.Now()); }

  /// Null while a bar applies.
  [[nodiscard]] Ticket Pass(Scope scope, bool ignores_bars = false);
  [[nodiscard]] Ticket Bar(Scope scope, Instant until = Instant::max());
  [[nodiscard]] std::optional<Instant> BarredSince(const Scope& scope) const;
  [[nodiscard]] bool HasPassFrom(const Scope& scope, Instant latest) const;
  /// No client's write to the database has been under way since then.
  [[nodiscard]] Instant LastWriteTo(const std::string& database) const;

  /// Whether a statement names a point. `series` is escaped.
  using PointFilter =
      std::shared_ptr<const std::function<bool(std::string_view series, std::int64_t time)>>;
  /// Begins to watch the shards. With a filter, a write that has passed it does not count.
  void Watch(const std::vector<ShardId>& shards, const PointFilter& filter);
  [[nodiscard]] PointFilter FilterOf(ShardId shard) const;
  /// `passed`, if set, has selected none of the write's points so far.
  void NotePeerWrite(ShardId shard, const PointFilter& passed = nullptr);
  /// Returns those of the shards that have had such a write since the last call with `watches`.
  [[nodiscard]] std::vector<ShardId> TakeWritten(const std::vector<ShardId>& shards, bool watches);

  /// It runs when a bar is lifted, on any thread. Set it before the first bar.
  std::function<void()> on_lift = [] {};

 private:
  struct Watched {
    bool is_written = false;
    PointFilter filter{};
  };

  void End(std::list<Entry>& list, std::list<Entry>::iterator entry);
  [[nodiscard]] std::optional<Instant> FindBar(const Scope& scope) const;

  const Clock& clock_;
  mutable std::mutex mutex_;  ///< Guards the rest.
  std::list<Entry> passes_;
  std::list<Entry> bars_;
  std::map<ShardId, Watched> watched_;
  /// By a hash of the database's name, because anybody can send any name.
  std::array<Instant, 256> written_at_{};
};

}  // namespace almanac::gateway
