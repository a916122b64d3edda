// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Second looks: a follower that doesn't find something may only not have heard of it yet, while its
// caller was told by the leader.
//
// Layer: server/api.
#pragma once

#include <functional>

#include "server/api/call.h"

namespace almanac::server::routes {

/// Runs `answer`, on the call's loop, once this node has what its group has now. After three
/// seconds, or where nobody can say how far the group is, it runs with what is here, and the
/// response gets `Almanac-Stale: true`. At once on the leader. To be called on that loop.
void AnswerCaughtUp(const CallPtr& call, std::function<void()> answer);

}  // namespace almanac::server::routes
