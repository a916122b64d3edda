// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Errors as people and as programs read them.
#include <algorithm>
#include <array>
#include <ostream>

#include "ctl/commands.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

/// Refusals whose texts are the original's, and the last word there.
bool IsRecorded(const Refusal& refusal) {
  switch (refusal.status) {
    case 0:    // Nobody answered: the text is the system's.
    case 403:  // Ours: the original lets every user do everything.
      return false;
    case 409:
      return refusal.message.find("is a member of another cluster") != std::string::npos;
    case 503:
      return refusal.message == "no leader" || refusal.message == "server closed";
    default:
      return true;
  }
}

/// Where a server is up and only TLS is in the way, by what http::Client says; else empty.
std::string TlsStep(const Invocation& invocation, const Refusal& refusal) {
  const std::string& program = invocation.environment().program;
  const bool is_admin = invocation.uses_admin() && refusal.node == invocation.flags().admin;
  const std::string rest = (is_admin ? " -admin " : " -bind ") + refusal.node +
                           invocation.Given(kUserFlags) + " " + invocation.command_line();
  const auto says = [&](std::string_view text) {
    return refusal.message.find(text) != std::string::npos;
  };
  if (says("speaks HTTPS"))
    return "ask it by https: " + program + " -bind-tls" + invocation.Given(kTlsFlags) + rest;
  if (says("does not speak TLS")) return "ask it by http: " + program + rest;
  if (says("unknown authority")) {
    return "trust its authority: SSL_CERT_FILE=<path> " + program + " -bind-tls" + rest +
           "; or don't verify: -k";
  }
  if (says("the server's certificate")) return "if you know that it is the right server: -k";
  return "";
}

constexpr std::string_view kByPassword = " -auth-type basic -user <name> -pwd-file <path>";

/// What helps against a refusal of any command.
std::string NextStep(const Invocation& invocation, const Refusal& refusal) {
  const bool is_admin = invocation.uses_admin() && refusal.node == invocation.flags().admin;
  switch (refusal.status) {
    case 0:
      if (refusal.code == ErrorCode::kUnknownOutcome) {
        const bool is_of_shards = invocation.command_line().find("shard") != std::string::npos;
        return std::string(kMayHaveBeenDone) +
               invocation.Run("<host:8091>", is_of_shards ? "show-shards" : "show");
      }
      if (std::string step = TlsStep(invocation, refusal); !step.empty()) return step;
      if (refusal.node != invocation.flags().bind) {
        return "see that " + refusal.node + " is up and can be reached from here";
      }
      return "name a meta server that is up: " +
             invocation.Run("<host:8091>", invocation.command_line());
    case 401:
      return "say who asks: " + invocation.RunHereAs(kByPassword, invocation.command_line());
    case 403:
      return "it takes an admin user: " +
             invocation.RunHereAs(kByPassword, invocation.command_line());
    case 503:
      // The admin service has no such page.
      return "see why: " + invocation.Run(is_admin ? "<host:8091>" : refusal.node, "health");
    default:
      if (refusal.message == "must create admin user first") {
        return "until there is one, the cluster's own token is let in: " +
               invocation.RunHereAs(
                   " -auth-type jwt -secret-file <a file with internal-shared-secret>",
                   invocation.command_line()) +
               "; then make the admin user (docs/security.md#turn-on-authentication)";
      }
      return "see what is there: " + invocation.Run(refusal.node, "show");
  }
}

}  // namespace

bool IsAboutTls(const Refusal& refusal) {
  return std::ranges::any_of(std::array{"TLS", "HTTPS", "certificate"}, [&](const char* word) {
    return refusal.message.find(word) != std::string::npos;
  });
}

std::string PortStep(const Refusal& refusal, std::string_view type) {
  // What servers say of one that they could not talk to.
  const auto says = [&](std::string_view text) {
    return refusal.message.find(text) != std::string::npos;
  };
  if (refusal.status != 500) return "";
  if (type == "data") {
    const bool is_strange = says(" to a request of type ") || says("read from");
    return is_strange ? "a data node is named by its TCP port, mostly 8088" : "";
  }
  if (says("connection refused")) return "start it, or see that its address is right";
  if (IsAboutTls(refusal)) return "compare the https settings of that server and of the cluster";
  const bool is_strange = says("/status") || says("is not a meta node");
  return is_strange ? "a meta node is named by its HTTP port, mostly 8091" : "";
}

tl::unexpected<CommandError> Failed(const Invocation& invocation, const Refusal& refusal,
                                    std::string next) {
  CommandError error{false, refusal.message, std::move(next)};
  if (error.next.empty()) error.next = NextStep(invocation, refusal);
  error.is_next_quiet = IsRecorded(refusal);
  error.node = refusal.node;
  error.status = refusal.status;
  return tl::unexpected(std::move(error));
}

tl::unexpected<CommandError> NewError(CommandError error) {
  error.is_recorded = false;
  error.is_next_quiet = false;
  if (error.status != 0) error.message = error.node + " answered: " + error.message;
  return tl::unexpected(std::move(error));
}

int PrintError(const Invocation& invocation, std::string_view command, const CommandError& error) {
  std::ostream& err = invocation.environment().err;
  const bool has_new_manners = invocation.uses_admin() || !error.is_recorded;
  if (invocation.output() == Output::kJson) {
    JsonObject fields;
    fields.Text("command", command).Text("cause", error.message).TextIfAny("node", error.node);
    if (error.status != 0) fields.Number("status", static_cast<std::uint64_t>(error.status));
    fields.TextIfAny("next", error.next);
    err << JsonObject().Raw("error", fields.ToString()).ToString() << "\n";
    return error.is_usage ? 2 : 1;
  }
  const bool is_wrapped = !error.is_usage && !has_new_manners;
  err << command << ": " << (is_wrapped ? "operation exited with error: " : "")
      << PrintableText(error.message) << "\n";
  if (!error.next.empty() && (!error.is_next_quiet || invocation.environment().has_reader))
    err << PrintableText(error.next) << "\n";
  return error.is_usage && has_new_manners ? 2 : 1;
}

}  // namespace almanac::ctl
