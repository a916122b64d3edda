// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl token: prints a token that -secret signs, without asking anybody.
#include <ostream>

#include "base/numbers.h"
#include "credentials/token.h"
#include "ctl/commands/definitions.h"

namespace almanac::ctl {
namespace {

CommandResult Token(Invocation& invocation, const CommandFlags& flags,
                    const Arguments& /*arguments*/) {
  if (invocation.auth() != AuthType::kJwt) {
    return UsageError("tokens can only be created when using bearer authentication");
  }
  const WallTime now = invocation.environment().clock.WallNow();
  const WallTime expires{ClampedSum(now.unix_nanos, flags.expires.count())};
  const std::string token =
      credentials::SignToken(invocation.flags().secret, invocation.flags().user, expires);
  invocation.out() << token << "\n";
  invocation.SetAnswer(JsonObject().Text("token", token).ToString());
  return {};
}

}  // namespace

Command TokenCommand() {
  return {
      .name = "token",
      .summary = "print a token signed with -secret (with -auth-type jwt)",
      .flags = {{"exp", "duration", "lifetime of the token (default 1m)", &CommandFlags::expires}},
      .run = Token,
      .asks = Asks::kNoServer};
}

}  // namespace almanac::ctl
