// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/delta_sync.h"

#include <utility>

#include "wire/delta_codec.h"

namespace almanac::client {

DeltaOffer DeltaSync::Offer(ClusterPtr current) const {
  // The reference's servers name no group.
  if (!is_enabled_ || current->group_id() == model::GroupId{}) return {};
  if (has_rejected_.load()) return Rejection();
  std::string parameter = "&delta=" + std::to_string(current->index().value()) + "-" +
                          std::to_string(current->public_digest().value);
  return {std::move(current), std::move(parameter)};
}

Result<SnapshotAnswer> DeltaSync::Parse(const http::ClientResponse& response,
                                        const DeltaOffer& offer, wire::DataReader* reader) {
  if (response.status != kDeltaStatus) {
    auto answer = reader != nullptr ? ParseSnapshot(response, *reader) : ParseSnapshot(response);
    if (answer) has_rejected_.store(false);
    if (answer && !offer.parameter.empty()) fallbacks_.Add();
    return answer;
  }
  if (offer.base == nullptr) {
    return Fail(ErrorCode::kCorrupt, "the server sent a delta that was not requested");
  }
  auto next = wire::ApplyDelta(*offer.base, response.body, GroupOf(response));
  if (!next) {
    has_rejected_.store(true);
    return std::unexpected(std::move(next.error()));
  }
  deltas_.Add();
  return SnapshotAnswer{std::move(*next), IsMarkedStale(response)};
}

}  // namespace almanac::client
