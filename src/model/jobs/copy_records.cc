// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/jobs/copy_records.h"

#include "model/cluster.h"

namespace almanac::model {

SequenceDigest CopyRecordTraits::Of(const CopyRecord& record) {
  return SequenceDigest(DigestBuilder()
                            .Add(record.shard.value())
                            .Add(record.node.value())
                            .Add(std::uint64_t{static_cast<std::uint32_t>(record.origin)})
                            .Add(static_cast<std::uint64_t>(record.recorded_at))
                            .Finish());
}

const CopyRecords& CopyRecordsOf(const PrivateState& state) {
  static const CopyRecords none;
  return state.copy_records ? *state.copy_records : none;
}

const CopyRecords& CopyRecordsOf(const Cluster& cluster) {
  return CopyRecordsOf(cluster.private_state());
}

std::string_view Name(CopyOrigin origin) {
  switch (origin) {
    case CopyOrigin::kFormerOwner:
      return "former-owner";
    case CopyOrigin::kUnfinished:
      return "unfinished";
    case CopyOrigin::kSurplus:
      return "surplus";
  }
  return "unknown";
}

}  // namespace almanac::model
