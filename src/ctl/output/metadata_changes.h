// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What differs between two versions of the metadata, for a person: no hashes, no credentials.
//
// Layer: ctl. Pure.
#pragma once

#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::ctl {

struct MetadataChange {
  std::string kind;  ///< "database", "policy", "shard group", "user", "data node" ..
  std::string name;  ///< "mydb", "mydb.autogen", "mydb.autogen#12", "4"
  std::string what;  ///< "added", "changed", "dropped"
  std::string detail = {};
};

/// In the order in which one would read them: nodes, databases with what is in them, users.
[[nodiscard]] std::vector<MetadataChange> ChangesBetween(const model::PublicState& before,
                                                         const model::PublicState& after);

}  // namespace almanac::ctl
