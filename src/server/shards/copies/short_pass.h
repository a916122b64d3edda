// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Short passes: they ask a node only for a copy's newer files, and infer the others from the last
// pass and the listed size.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <optional>

#include "datanode/data_node_rpc.h"
#include "server/shards/copies/known_file.h"

namespace almanac::server::copies {

inline constexpr std::int64_t kSinceAlways = std::numeric_limits<std::int64_t>::min();

/// The result of a pass over a copy.
struct LastPass {
  KnownFiles files;
  bool is_worth_listing = false;
  bool is_whole = false;  ///< No file was left out and assumed to be as before.
  /// While the node lists the copy like this, `files` hold all its values.
  std::optional<datanode::HeldShard> listing;
  /// By the node's clock: every flush up to this time is among `files`.
  std::int64_t known_until = kSinceAlways;
};

/// A short pass asks for the files modified after `since`, which may leave out `files`.
struct Omission {
  std::int64_t since = kSinceAlways;
  KnownFiles files{};
  std::uint64_t threshold = 0;  ///< The size from which a file's loss shows in the listed size.
};

using FileFilter = std::function<bool(const KnownFile&)>;

/// Leaves out the files up to the last that has `threshold` bytes, as far as none is needed.
/// `is_needed` may be null.
[[nodiscard]] Omission Omit(const LastPass& last, std::uint64_t threshold,
                            const FileFilter& is_needed);

/// The copy's files, from those that `arrived`, and its size as listed just before the pass.
/// Nothing if they do not add up; then leave out less.
[[nodiscard]] std::optional<KnownFiles> Reconcile(const KnownFiles& before, Omission omission,
                                                  KnownFiles arrived, std::uint64_t listed_bytes);

}  // namespace almanac::server::copies
