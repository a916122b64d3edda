// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The clients whose commands are remembered, so that a retry is answered and not repeated
// (contracts 10). What is remembered when is in exactly_once.h.
//
// Layer: model. Persistent, like everything in the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/containers/name_index.h"
#include "model/containers/persistent_map.h"
#include "model/containers/ref.h"
#include "model/containers/sequence_digest.h"
#include "model/entry_context.h"
#include "model/outcome.h"

namespace almanac::model {

/// What the first attempt of a command was answered.
struct RecordedOutcome {
  std::uint64_t sequence = 0;
  MetaIndex index;  ///< Right after the command.
  Outcome outcome;
  friend bool operator==(const RecordedOutcome&, const RecordedOutcome&) = default;
};

/// One client. Plain value.
struct ClientSession {
  ClientId client{};
  std::int64_t last_used = 0;  ///< Cluster time.
  /// What is lower and has no outcome here was forgotten: it may have been executed or not.
  std::uint64_t forgotten_below = 0;
  std::vector<RecordedOutcome> outcomes;  ///< By sequence, each from forgotten_below on.
  friend bool operator==(const ClientSession&, const ClientSession&) = default;
};

[[nodiscard]] Digest StateDigest(const ClientSession& session);

/// All sessions, in the order of their last use. A value: copies are snapshots, and a change costs
/// a few nodes. Equal content in equal order gives equal digests, however it came about.
/// Thread-compatible.
class ClientSessions {
 public:
  ClientSessions() = default;

  /// From the least recently used on; none of them twice.
  [[nodiscard]] static ClientSessions FromOldest(std::vector<ClientSession> sessions);

  [[nodiscard]] std::size_t size() const { return by_use_.size(); }
  [[nodiscard]] bool empty() const { return by_use_.empty(); }
  /// Of all clients together.
  [[nodiscard]] std::size_t outcome_count() const { return by_use_.summary().outcomes; }
  [[nodiscard]] Digest digest() const { return by_use_.summary().digest.Finish(); }

  /// Null: there is none.
  [[nodiscard]] const ClientSession* Find(const ClientId& client) const;
  /// Null if there is none at all.
  [[nodiscard]] const ClientSession* LeastRecentlyUsed() const;
  /// Of all others than `client`.
  [[nodiscard]] const ClientSession* LeastRecentlyUsedBut(const ClientId& client) const;

  /// Puts `session` in place of its client's, as the most recently used.
  void Put(ClientSession session);
  /// Whether there was one.
  bool Erase(const ClientId& client);

  /// visit(session) from the least recently used on.
  template <typename Visit>
  void ForEach(Visit&& visit) const {
    by_use_.ForEach([&](Use, const Ref<ClientSession>& session) { visit(*session); });
  }

 private:
  /// Rises with every use. Local to a process: only the order is replicated, so neither snapshots
  /// nor digests have it.
  using Use = Ordinal;
  struct SessionTraits {
    struct Summary {
      SequenceDigest digest;
      std::size_t outcomes = 0;
    };
    static Summary Of(const Ref<ClientSession>& session) {
      return {SequenceDigest(session.digest()), session->outcomes.size()};
    }
    static void Extend(Summary& run, const Summary& next) {
      run.digest += next.digest;
      run.outcomes += next.outcomes;
    }
  };
  using ByUse = PersistentMap<Use, Ref<ClientSession>, SessionTraits, OrdinalLess>;
  using ByClient = PersistentMap<ClientId, Use>;

  ByUse by_use_;
  ByClient by_client_;
  std::uint64_t next_use_ = 0;
};

}  // namespace almanac::model
