// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// JSON that servers and data nodes exchange: announcements, enlisting, removals, user operations.
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "server/announcements/announcement.h"
#include "server/api/access/user_operation.h"
#include "server/api/shards/job_parameters.h"
#include "server/membership/peer/membership_json.h"

namespace almanac::fuzz {
void RunOne(std::string_view input) {
  if (const auto request = server::ParseAnnounceRequest(input)) {
    const auto again = server::ParseAnnounceRequest(server::FormatAnnounceRequest(*request));
    CHECK(again.has_value(), "what we pass on can't be read");
    CHECK(again->own == request->own);
  }
  (void)server::ParseEnlistRequest(input);
  (void)server::ParseReaddressRequest(input);
  (void)server::ParseConfirmRemovalRequest(input);
  (void)server::ParseMembers(input);
  (void)server::ParseRemoteStatus(input);
  (void)server::ParseStateIndex(input);
  (void)server::routes::ParseLabelChange(input, "");
  (void)server::routes::ParseLabelChange("", input);
  (void)server::ParseUserOperation(input, "user");
  (void)server::ParseUserOperation(input, "role");
}

}  // namespace almanac::fuzz
