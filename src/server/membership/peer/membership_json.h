// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The JSON that meta nodes exchange about membership.
//
// Layer: server/membership.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

[[nodiscard]] std::string FormatEnlistRequest(const EnlistRequest& request);
[[nodiscard]] Result<EnlistRequest> ParseEnlistRequest(std::string_view json);

[[nodiscard]] std::string FormatReaddressRequest(const ReaddressRequest& request);
[[nodiscard]] Result<ReaddressRequest> ParseReaddressRequest(std::string_view json);

[[nodiscard]] std::string FormatConfirmRemovalRequest(const ConfirmRemovalRequest& request);
[[nodiscard]] Result<ConfirmRemovalRequest> ParseConfirmRemovalRequest(std::string_view json);

/// {"members":[..]}: the answer of POST /readdress.
[[nodiscard]] std::string FormatMembers(const std::vector<MemberAddress>& members);
[[nodiscard]] Result<std::vector<MemberAddress>> ParseMembers(std::string_view json);

/// The answer of GET /status, whoever gives it: absent and null keys are empty.
[[nodiscard]] Result<RemoteStatus> ParseRemoteStatus(std::string_view json);
/// "index" of the answer of GET /debug/state.
[[nodiscard]] Result<MetaIndex> ParseStateIndex(std::string_view json);
/// Whose state it is.
[[nodiscard]] Result<RaftId> ParseStateRaftId(std::string_view json);
/// The text of {"error": ".."}; the body itself (cut) if it is something else.
[[nodiscard]] std::string ParseErrorText(std::string_view body);

}  // namespace almanac::server
