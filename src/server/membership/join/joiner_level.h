// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The upgrade gate's rule for a server that is about to join.
//
// Layer: server/membership. Pure.
#pragma once

#include <string>

#include "base/error.h"
#include "model/cluster.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

/// Returns kPrecondition if `joiner` cannot apply the log of `cluster`. A server without a cluster
/// is about to found one at its own level, so that level applies.
///
/// Call this again after the joiner's RegisterMember has been applied: a RaiseFeatureLevel with an
/// unknown outcome may precede that entry in the log.
[[nodiscard]] inline Status CheckJoinerLevel(const model::Cluster& cluster,
                                             const RemoteStatus& joiner) {
  const model::FeatureLevel needed =
      cluster.group_id() == model::GroupId{} ? model::kSupportedLevel : cluster.feature_level();
  if (joiner.feature_level >= needed) return {};
  return Fail(ErrorCode::kPrecondition,
              "meta node " + joiner.http_address +
                  " runs an older version: it supports feature level " +
                  std::to_string(model::LevelNumber(joiner.feature_level)) +
                  ", and the cluster needs level " + std::to_string(model::LevelNumber(needed)) +
                  "; upgrade influxd-meta there, then add it again");
}

}  // namespace almanac::server
