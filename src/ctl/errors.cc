// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/errors.h"

#include <algorithm>
#include <array>
#include <ostream>

#include "base/text/shell_word.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

/// If the server has refused a credential that comes from an empty file: that file and its flag.
std::string FindEmptyFile(const Invocation& invocation, const Refusal& refusal) {
  if (refusal.status != 401 && refusal.kind != http::ErrorKind::kNoAdminUser) return "";
  const GlobalFlags& flags = invocation.flags();
  if (invocation.auth() == AuthType::kJwt && flags.secret.empty() && !flags.secret_file.empty()) {
    return "-secret-file " + ShellWord(flags.secret_file);
  }
  const bool is_password = invocation.auth() == AuthType::kBasic && refusal.status == 401;
  if (!is_password || !flags.password.empty() || flags.password_file.empty()) return "";
  return "-pwd-file " + ShellWord(flags.password_file);
}

/// Refusals whose texts are the original's, and the last word there.
bool IsRecorded(const Invocation& invocation, const Refusal& refusal) {
  if (refusal.is_clock_ahead || (refusal.status == 401 && invocation.lacks_password()))
    return false;
  if (!FindEmptyFile(invocation, refusal).empty()) return false;
  // This refusal is recorded only for a user with a password.
  if (refusal.kind == http::ErrorKind::kNoAdminUser) return invocation.auth() == AuthType::kBasic;
  switch (refusal.status) {
    case 0:    // Nobody answered: the text is the system's.
    case 403:  // Ours: the original lets every user do everything.
    case 409:
      return false;
    case 503:
      return refusal.message == "no leader" || refusal.message == "server closed";
    default:
      return true;
  }
}

constexpr std::array<std::string_view, 1> kProfileFlag = {"profile"};

/// Where a server is up and only TLS is in the way; else empty.
std::string TlsStep(const Invocation& invocation, const Refusal& refusal) {
  const std::string& program = invocation.environment().program;
  const bool is_admin = invocation.uses_admin() && refusal.node == invocation.flags().admin;
  const std::string rest = (is_admin ? " -admin " : " -bind ") + ShellWord(refusal.node) +
                           invocation.Given(kUserFlags) + " " + invocation.command_line();
  const http::Listener& found = refusal.found;
  if (found.service == http::Service::kNone || refusal.is_wrong_port) return "";
  const GlobalFlags& flags = invocation.flags();
  if (found.uses_tls && !flags.bind_tls) {
    return "use HTTPS: " + program + " -bind-tls" + invocation.Given(kTlsFlags) + rest;
  }
  if (!found.uses_tls && flags.bind_tls) {
    const bool is_flag = std::ranges::find(flags.named, "bind-tls") != flags.named.end();
    return "use HTTP: " + program + (is_flag ? "" : " -bind-tls=false") +
           invocation.Given(kProfileFlag) + rest;
  }
  if (!found.uses_tls || flags.insecure) return "";
  return "to trust the certificate's authority: " + program + " -bind-tls -ca-file <path>" +
         invocation.Given(kProfileFlag) + rest + "; to skip verification, add -k";
}

constexpr std::string_view kByPassword = " -auth-type basic -user <name> -pwd-file <path>";

/// What helps against a refusal of any command.
std::string NextStep(const Invocation& invocation, const Refusal& refusal) {
  const bool is_admin = invocation.uses_admin() && refusal.node == invocation.flags().admin;
  const std::string& line = invocation.command_line();
  const bool is_of_shards = line.substr(0, line.find(' ')).find("shard") != std::string::npos;
  if (refusal.is_outcome_unknown() || refusal.follows_unknown_outcome) {
    return std::string(kMayHaveBeenDone) +
           invocation.Run("<host:8091>", is_of_shards ? "show-shards" : "show");
  }
  if (refusal.is_wrong_port) return "";
  if (refusal.is_clock_ahead) {
    return "synchronize the clocks, for example with NTP, or ask another server: " +
           invocation.Run("<host:8091>", line);
  }
  if (refusal.kind == http::ErrorKind::kStarting) {
    return "retry with a longer -timeout, or read the log of " + refusal.node;
  }
  if (const std::string file = FindEmptyFile(invocation, refusal); !file.empty()) {
    const bool is_token = invocation.auth() == AuthType::kJwt;
    const char* secret =
        invocation.flags().user.empty() ? "internal-shared-secret" : "shared-secret";
    return file + " is empty; write " +
           (is_token ? "the " + std::string(secret) + " from the configuration of " + refusal.node
                     : "the user's password") +
           " into it";
  }
  // A server accepts a right cluster token, whether or not an admin user exists.
  if (invocation.auth() == AuthType::kJwt && invocation.flags().user.empty() &&
      (refusal.status == 401 || refusal.kind == http::ErrorKind::kNoAdminUser)) {
    return "the secret is wrong; use the internal-shared-secret from the configuration of " +
           refusal.node;
  }
  switch (refusal.status) {
    case 0:
      if (std::string step = TlsStep(invocation, refusal); !step.empty()) return step;
      if (refusal.node != invocation.flags().bind) {
        return "check that " + refusal.node + " is running and reachable from this machine";
      }
      return "use a meta node that is running: " +
             invocation.Run("<host:8091>", invocation.command_line());
    case 401:
      if (invocation.lacks_password()) {
        return "type it on a terminal, set INFLUXD_CTL_PWD, or run: " +
               invocation.RunHereAs(invocation.Given(kUserFlags) + " -pwd-file <path>", line);
      }
      return "authenticate: " + invocation.RunHereAs(kByPassword, invocation.command_line());
    case 403:
      return "use a user who may do this: " +
             invocation.RunHereAs(kByPassword, invocation.command_line());
    case 503:
      // The admin service has no such page.
      return "to see why, run: " +
             invocation.Run(is_admin ? "<host:8091>" : refusal.node, "health");
    default:
      if (refusal.kind == http::ErrorKind::kNoAdminUser) {
        return "until an admin user exists, use the cluster's internal token: " +
               invocation.RunHereAs(kByClusterToken, invocation.command_line()) +
               "; then create the admin user (docs/security.md#turn-on-authentication)";
      }
      if (is_of_shards && refusal.status == 409)
        return "to list the shards, run: " + invocation.Run(refusal.node, "show-shards");
      return "to list the nodes, run: " + invocation.Run(refusal.node, "show");
  }
}

}  // namespace

std::unexpected<CommandError> FailedToAdd(const Invocation& invocation, const Refusal& refusal,
                                          const std::string& address, http::Service wanted) {
  if (refusal.status != 500) return Failed(invocation, refusal);
  const http::Listener found = http::Identify(invocation.environment().clock, address);
  if (found.service == http::Service::kNone) {
    return Failed(invocation, refusal, "check the address, and that " + address + " is running");
  }
  Refusal explained = refusal;
  const bool is_meta = wanted == http::Service::kMeta;
  if (http::IsWrongPort(found.service, wanted)) {
    explained.message = http::DescribeWrongPort(address, found.service, wanted);
    explained.is_wrong_port = true;
  } else if (is_meta && found.service != wanted) {
    explained.message += "; " + http::DescribeWrongPort(address, found.service, wanted);
    explained.is_wrong_port = true;
  } else if (is_meta && found.uses_tls != invocation.flags().bind_tls) {
    explained.message += "; https-enabled must be the same on " + address + " and in the cluster";
  } else if (!is_meta && found.service == wanted && refusal.kind == http::ErrorKind::kOther) {
    return Failed(invocation, refusal,
                  "read the log of " + address +
                      ": it must reach the meta servers, trust their "
                      "certificates, and have their secret as meta-internal-shared-secret");
  }
  return Failed(invocation, explained);
}

std::unexpected<CommandError> Failed(const Invocation& invocation, const Refusal& refusal,
                                     std::string next) {
  CommandError error{false, refusal.message, std::move(next)};
  if (error.next.empty()) error.next = NextStep(invocation, refusal);
  error.is_next_quiet = IsRecorded(invocation, refusal);
  error.node = refusal.node;
  error.status = refusal.status;
  error.names_node = refusal.is_wrong_port || refusal.kind == http::ErrorKind::kStarting;
  return std::unexpected(std::move(error));
}

std::unexpected<CommandError> NewError(CommandError error) {
  error.is_recorded = false;
  error.is_next_quiet = false;
  if (error.status != 0 && !error.names_node)
    error.message = error.node + " answered: " + error.message;
  return std::unexpected(std::move(error));
}

int PrintError(const Invocation& invocation, std::string_view command, const CommandError& error) {
  std::ostream& err = invocation.environment().err;
  const bool has_new_manners = invocation.uses_admin() || !error.is_recorded;
  if (invocation.output() == Output::kJson) {
    JsonObject fields;
    fields.Text("command", command).Text("cause", error.message).TextIfAny("node", error.node);
    if (error.status != 0) fields.Number("status", static_cast<std::uint64_t>(error.status));
    fields.TextIfAny("next", error.next);
    err << JsonObject().Put("error", fields.json()).ToString() << "\n";
    if (error.exit_status != 0) return error.exit_status;
    return error.is_usage ? 2 : 1;
  }
  const bool is_wrapped = !error.is_usage && !has_new_manners;
  err << command << ": " << (is_wrapped ? "operation exited with error: " : "")
      << PrintableText(error.message) << "\n";
  if (!error.next.empty() && (!error.is_next_quiet || invocation.environment().has_reader))
    err << PrintableText(error.next) << "\n";
  if (error.exit_status != 0) return error.exit_status;
  return error.is_usage && has_new_manners ? 2 : 1;
}

}  // namespace almanac::ctl
