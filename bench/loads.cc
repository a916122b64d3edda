// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/loads.h"

#include "bench/local_group.h"
#include "bench/raw_connection.h"
#include "model/apply/retention_rules.h"
#include "model/commands.h"
#include "wire/command_codec.h"

namespace almanac::bench {

AdminToggles::AdminToggles()
    : requests_{ExecuteRequest(wire::EncodeCommand(model::SetAdminPrivilege{kUser, true})),
                ExecuteRequest(wire::EncodeCommand(model::SetAdminPrivilege{kUser, false}))} {}

std::string_view NewGroups::Next() {
  const auto start = static_cast<std::int64_t>(next_++) * model::kHour;
  request_ =
      ExecuteRequest(wire::EncodeCommand(model::CreateShardGroup{kDatabase, kPolicy, start}));
  return request_;
}

}  // namespace almanac::bench
