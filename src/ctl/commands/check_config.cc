// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl check-config FILE: whether influxd-meta would start with it, without starting it. Not
// in the original.
#include <ostream>

#include "base/check.h"
#include "base/os/named_file.h"
#include "config/config.h"
#include "ctl/commands.h"
#include "http/url.h"
#include "tls/context.h"

namespace almanac::ctl {
namespace {

constexpr std::uint64_t kConfigBytesMax = 1024 * 1024;

/// What the server reads before it listens, and whether others accept it.
Status CheckCertificates(const server::Config& config, const Clock& clock) {
  const server::MetaConfig& meta = config.meta;
  if (meta.https_enabled) {
    const auto server = tls::ServerContext::Load(
        {meta.https_certificate, meta.https_private_key, config.TlsPolicy()}, clock);
    if (!server) return tl::unexpected(server.error());
    const auto address = http::ParseHostPort(config.AdvertisedHttpAddress());
    if (address && !meta.https_insecure_tls) {
      if (const Status named = (*server)->CheckIsFor(address->host); !named) return named;
    }
  }
  if (!meta.https_enabled && !meta.data_use_tls) return {};
  const auto peers = tls::ClientContext::Load({meta.https_insecure_tls, meta.https_ca_certificate});
  if (!peers) return Annotate(peers.error(), "https-ca-certificate");
  return {};
}

/// Everything that can be found at once. What can't be read as a value is judged by its default.
std::vector<std::string> ProblemsOf(std::string_view text, const Environment& environment) {
  server::Config config;
  auto found = server::FindTomlProblems(text, &config);
  if (!found) return {found.error().message};
  std::vector<std::string> problems = std::move(*found);
  if (environment.variable != nullptr) {
    server::Warnings ignored;
    const Status applied = server::ApplyEnvironment(environment.variable, &config, &ignored);
    if (!applied) problems.push_back(applied.error().message);
  }
  if (const Status valid = server::Validate(config); !valid) {
    problems.push_back(valid.error().message);
  }
  if (const Status safe = server::CheckExposure(config); !safe) {
    problems.push_back(safe.error().message);
  }
  if (const Status loaded = CheckCertificates(config, environment.clock); !loaded) {
    problems.push_back(loaded.error().message);
  }
  return problems;
}

}  // namespace

CommandResult CheckConfig(Invocation& invocation, const CommandFlags& /*flags*/,
                          const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"the path of a configuration file is required"});
      !taken) {
    return NewError(taken.error());
  }
  const Environment& environment = invocation.environment();
  CHECK(environment.files != nullptr);
  const std::string& path = arguments[0];
  const auto text = ReadNamedFile(*environment.files, path, kConfigBytesMax);
  if (!text) return NewError(OperationError(text.error().message).value());
  const std::vector<std::string> problems = ProblemsOf(*text, environment);
  invocation.SetAnswer(JsonObject().Text("file", path).Texts("problems", problems).ToString());
  for (const std::string& problem : problems) invocation.out() << path << ": " << problem << "\n";
  if (problems.empty()) {
    invocation.out() << path << ": good\n";
    return {};
  }
  const std::size_t count = problems.size();
  return NewError(CommandError{
      false, path + " has " + (count == 1 ? "a problem" : std::to_string(count) + " problems"),
      "to list every key with its default, run: influxd-meta config"});
}

}  // namespace almanac::ctl
