// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/statements/statement_commands.h"

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/numbers.h"
#include "base/random.h"
#include "base/text/ascii.h"
#include "credentials/password.h"
#include "testing/data_node/statements/influxql.h"

namespace almanac::testing {
namespace {

/// The lowest cost, because the fake hashes and checks passwords on its event loop.
constexpr int kFakeBcryptCost = 4;

std::unexpected<Error> Unsupported(std::string_view text) {
  // Only the first word: the rest may hold a password.
  return Fail(ErrorCode::kInvalid,
              "error parsing query: the fake data node does not support this " +
                  std::string(text.substr(0, text.find(' '))) + " statement");
}

/// Applies clauses such as DURATION 1d, REPLICATION 2, SHARD DURATION 1h and NAME rp.
Status ApplyPolicyClauses(std::span<const std::string> words, model::RetentionPolicySpec* policy) {
  while (!words.empty()) {
    const bool is_shard = EqualsIgnoreCase(words[0], "SHARD");
    if (is_shard) words = words.subspan(1);
    if (words.size() < 2) return Unsupported("CREATE");
    if (EqualsIgnoreCase(words[0], "DURATION")) {
      const auto nanos = ParseInfluxqlDuration(words[1]);
      if (!nanos) return std::unexpected(nanos.error());
      (is_shard ? policy->shard_group_duration : policy->duration) = *nanos;
    } else if (EqualsIgnoreCase(words[0], "REPLICATION")) {
      policy->replica_n = static_cast<std::uint32_t>(ParseUnsigned(words[1]).value_or(0));
    } else if (EqualsIgnoreCase(words[0], "NAME")) {
      policy->name = words[1];
    } else {
      return Unsupported("CREATE");
    }
    words = words.subspan(2);
  }
  return {};
}

Result<model::Command> DatabaseWithPolicy(const std::vector<std::string>& words) {
  model::RetentionPolicySpec policy{"autogen", 0, 0, 1};
  const Status applied = ApplyPolicyClauses(std::span(words).subspan(1), &policy);
  if (!applied) return std::unexpected(applied.error());
  return model::CreateDatabase{words[0], policy};
}

Result<model::Command> NewPolicy(std::vector<std::string> words) {
  const bool is_default = words.size() > 2 && EqualsIgnoreCase(words.back(), "DEFAULT");
  if (is_default) words.pop_back();
  model::RetentionPolicySpec policy{words[0], 0, 0, 1};
  const Status applied = ApplyPolicyClauses(std::span(words).subspan(2), &policy);
  if (!applied) return std::unexpected(applied.error());
  return model::CreateRetentionPolicy{words[1], policy, is_default};
}

/// `command` with the hash of `password`.
template <typename UserCommand>
Result<model::Command> WithPassword(UserCommand command, const std::string& password) {
  SystemRandom random;
  auto hash = credentials::HashPassword(password, random, kFakeBcryptCost);
  if (!hash) return std::unexpected(hash.error());
  command.hash = std::move(*hash);
  return command;
}

Result<model::Command> ParseUserStatement(std::string_view text) {
  std::vector<std::string> w;
  const auto is = [&](std::string_view pattern) { return MatchInfluxql(text, pattern, &w); };
  if (is("CREATE USER ? WITH PASSWORD ?")) {
    return WithPassword(model::CreateUser{w[0], "", false}, w[1]);
  }
  if (is("CREATE USER ? WITH PASSWORD ? WITH ALL PRIVILEGES")) {
    return WithPassword(model::CreateUser{w[0], "", true}, w[1]);
  }
  if (is("SET PASSWORD FOR ? = ?")) return WithPassword(model::UpdateUser{w[0], ""}, w[1]);
  if (is("DROP USER ?")) return model::DropUser{w[0]};
  if (is("GRANT READ ON ? TO ?")) return model::SetPrivilege{w[1], w[0], kReadPrivilege};
  if (is("GRANT WRITE ON ? TO ?")) return model::SetPrivilege{w[1], w[0], kWritePrivilege};
  if (is("GRANT ALL ON ? TO ?") || is("GRANT ALL PRIVILEGES ON ? TO ?")) {
    return model::SetPrivilege{w[1], w[0], kReadPrivilege | kWritePrivilege};
  }
  if (is("REVOKE ALL ON ? FROM ?") || is("REVOKE ALL PRIVILEGES ON ? FROM ?")) {
    return model::SetPrivilege{w[1], w[0], 0};
  }
  if (is("GRANT ALL PRIVILEGES TO ?")) return model::SetAdminPrivilege{w[0], true};
  if (is("REVOKE ALL PRIVILEGES FROM ?")) return model::SetAdminPrivilege{w[0], false};
  return Unsupported(text);
}

}  // namespace

Result<model::Command> ParseStatement(std::string_view text) {
  std::vector<std::string> w;
  const auto is = [&](std::string_view pattern) { return MatchInfluxql(text, pattern, &w); };
  if (is("CREATE DATABASE ?")) return model::CreateDatabase{w[0], std::nullopt};
  if (is("CREATE DATABASE ? WITH *")) return DatabaseWithPolicy(w);
  if (is("DROP DATABASE ?")) return model::DropDatabase{w[0]};
  if (is("CREATE RETENTION POLICY ? ON ? *")) return NewPolicy(w);
  if (is("DROP RETENTION POLICY ? ON ?")) return model::DropRetentionPolicy{w[1], w[0]};
  if (is("CREATE CONTINUOUS QUERY ? ON ? *")) {
    return model::CreateContinuousQuery{w[1], w[0], std::string(text)};
  }
  if (is("DROP CONTINUOUS QUERY ? ON ?")) return model::DropContinuousQuery{w[1], w[0]};
  if (is("CREATE SUBSCRIPTION ? ON ?.? DESTINATIONS ? *")) {
    model::CreateSubscription subscription{w[0], w[1], w[2], w[3], {w.begin() + 4, w.end()}};
    std::erase(subscription.destinations, ",");
    return subscription;
  }
  if (is("DROP SUBSCRIPTION ? ON ?.?")) return model::DropSubscription{w[0], w[1], w[2]};
  return ParseUserStatement(text);
}

}  // namespace almanac::testing
