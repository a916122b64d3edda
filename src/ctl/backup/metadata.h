// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the metadata that a backup saves.
//
// Layer: ctl.
#pragma once

#include <optional>
#include <set>
#include <string>

#include <boost/json.hpp>

#include "backup/manifest.h"
#include "ctl/connection/current_metadata.h"
#include "datanode/witness.h"

namespace almanac::ctl {

/// Reads the metadata. The result's `bytes` are the content of a metadata backup file. Fails if the
/// server has left out password hashes.
[[nodiscard]] std::expected<CurrentMetadata, CommandError> FetchMetadata(Invocation& invocation);

/// Like FetchMetadata(), but also fails if the metadata may be out of date, or lacks something that
/// `selection` names.
[[nodiscard]] std::expected<CurrentMetadata, CommandError> FetchMetadataForPointsBackup(
    Invocation& invocation, const backup::Selection& selection);

/// Returns the response to a GET of `path`, or an empty object if the server is the reference's. If
/// the request fails, it warns of `harm` and returns nothing.
[[nodiscard]] std::optional<boost::json::object> ReadRecord(Invocation& invocation,
                                                            const CurrentMetadata& metadata,
                                                            const std::string& path,
                                                            const std::string& harm);

/// Returns what the cluster has recorded about the files of each copy. Nothing is known if the
/// server is the reference's, or if the request fails, which prints a warning.
[[nodiscard]] datanode::Witness::Histories ReadFileHistories(Invocation& invocation,
                                                             const CurrentMetadata& metadata);

struct LostShardList {
  std::set<ShardId> shards{};
  std::set<ShardId> given_up{};  ///< Their loss was accepted, and they have no points again yet.
  bool is_current = false;       ///< False if the leader could not be asked.
};

/// Returns the lost shards, after the leader has examined the nodes that have just returned. On a
/// data node they look like shards that were never written. The result is empty if the server keeps
/// no such record, or if the requests fail, which prints a warning.
[[nodiscard]] LostShardList ReadLostShards(Invocation& invocation, const CurrentMetadata& metadata);

}  // namespace almanac::ctl
