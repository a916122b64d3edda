// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/settings.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "credentials/saved_credential.h"
#include "ctl/connection/layers.h"
#include "ctl/connection/server_choice.h"

namespace almanac::ctl {
namespace {

/// In the order of their precedence.
enum LayerRank : std::size_t { kFromFlags, kFromEnvironment, kFromProfile, kFromNowhere };
using Layers = std::array<Layer, kFromNowhere>;

std::size_t RankOf(const Layers& layers, std::string_view flag) {
  std::size_t rank = 0;
  while (rank < layers.size() && !layers[rank].contains(flag)) ++rank;
  return rank;
}

std::string GivenText(const Layers& layers, std::string_view flag) {
  const std::size_t rank = RankOf(layers, flag);
  return rank == kFromNowhere ? "" : layers[rank].find(flag)->second.text;
}

/// A value of `winner` hides `loser` in every layer of lower precedence.
void HideBelow(Layers& layers, std::string_view winner, const std::string& loser) {
  for (std::size_t rank = RankOf(layers, winner) + 1; rank < layers.size(); ++rank) {
    layers[rank].erase(loser);
  }
}

/// The method that one layer names or implies; empty if it leaves that open.
std::string MethodOf(const Layers& layers, std::size_t rank) {
  const Layer& layer = layers[rank];
  if (const auto named = layer.find("auth-type"); named != layer.end()) return named->second.text;
  // INFLUXD_CTL_PWD and INFLUXD_CTL_SECRET imply nothing by themselves.
  const bool implies = rank != kFromEnvironment;
  const bool has_user = RankOf(layers, "user") <= rank;
  if (layer.contains("pwd-file")) return "basic";
  if (layer.contains("pwd") && implies) return "basic";
  if (layer.contains("secret-file") || (layer.contains("secret") && implies)) return "jwt";
  return layer.contains("pwd") && has_user ? "basic" : "";
}

/// The first layer that names or implies a method decides.
void ChooseMethod(Layers& layers) {
  const GivenValue by_user{"basic", "credential flags"};
  const std::size_t user_rank = RankOf(layers, "user");
  for (std::size_t rank = 0; rank < layers.size(); ++rank) {
    const std::string method = MethodOf(layers, rank);
    if (method.empty() && !layers[rank].contains("auth-type")) continue;
    // A layer of lower precedence has a user for its password. With that user, the secret would
    // sign a user's token instead of the cluster token.
    if (user_rank > rank && user_rank != kFromNowhere && http::EqualsIgnoreCase(method, "jwt") &&
        MethodOf(layers, user_rank) == "basic") {
      for (Layer& layer : layers) layer.erase("user");
    }
    layers[rank].try_emplace("auth-type", GivenValue{method, by_user.source});
    return;
  }
  if (user_rank != kFromNowhere) layers[user_rank]["auth-type"] = by_user;
}

/// Whether the profile lists every server of the comma-separated `servers`.
bool HasAllServers(const Layer& profile, const std::string& servers) {
  const auto bind = profile.find("bind");
  if (bind == profile.end()) return false;
  const std::vector<std::string> own = SplitServers(bind->second.text);
  return std::ranges::all_of(SplitServers(servers), [&own](const std::string& server) {
    return std::ranges::contains(own, server);
  });
}

std::vector<std::string> ProfileWarnings(const Layers& layers, const Environment& environment) {
  std::vector<std::string> warnings;
  const Layer& profile = layers[kFromProfile];
  if (RankOf(layers, "bind") == kFromEnvironment && profile.contains("bind") &&
      !HasAllServers(profile, GivenText(layers, "bind"))) {
    warnings.push_back("INFLUXD_CTL_BIND overrides the servers of profile " +
                       GivenText(layers, "profile"));
  }
  if (!profile.contains("pwd") && !profile.contains("secret")) return warnings;
  const std::string file = ProfileFilePath(environment);
  const auto status = environment.files->Stat(file);
  if (status && status->kind == FileKind::kFile && (status->mode & 077U) != 0) {
    warnings.push_back("other users can read the credentials in " + file + "; run: chmod 600 " +
                       file);
  }
  return warnings;
}

Result<Layers> GatherLayers(const Environment& environment, const GlobalFlags& parsed) {
  auto variables = EnvironmentLayer(environment);
  if (!variables) return std::unexpected(variables.error());
  Layers layers = {CommandLineLayer(parsed), std::move(*variables), Layer()};
  const std::string name = GivenText(layers, "profile");
  const bool takes_default = RankOf(layers, "profile") == kFromNowhere &&
                             RankOf(layers, "admin") == kFromNowhere && parsed.admin.empty();
  if (name.empty() && !takes_default) return layers;
  auto profile = ProfileLayer(environment, name);
  // The default profile's credentials are only for its own servers. A command line that names
  // others must also work while the file is broken.
  if (name.empty() && RankOf(layers, "bind") != kFromNowhere &&
      !(profile && HasAllServers(*profile, GivenText(layers, "bind")))) {
    return layers;
  }
  if (!profile) return std::unexpected(profile.error());
  layers[kFromProfile] = std::move(*profile);
  return layers;
}

}  // namespace

Result<std::vector<std::string>> ApplySettings(const Environment& environment, GlobalFlags* flags) {
  auto gathered = GatherLayers(environment, *flags);
  if (!gathered) return std::unexpected(gathered.error());
  Layers& layers = *gathered;
  std::vector<std::string> warnings = ProfileWarnings(layers, environment);
  // -admin wins over -bind, so an -admin of lower precedence must not remain.
  HideBelow(layers, "bind", "admin");
  ChooseMethod(layers);
  HideBelow(layers, "pwd", "pwd-file");
  HideBelow(layers, "secret", "secret-file");
  if (!environment.ca_file.empty()) {
    layers[kFromProfile].try_emplace("ca-file",
                                     GivenValue{environment.ca_file, "environment SSL_CERT_FILE"});
  }
  for (const Layer& layer : layers) {
    for (const auto& [flag, value] : layer) {
      if (!flags->sources.try_emplace(flag, value.source).second) continue;
      const Status set = SetFlag(flag, value.text, flags);
      if (!set) return Annotate(set.error(), value.source);
    }
  }
  // Suggested commands repeat -profile: they may name a server that the profile does not list,
  // which turns the default profile off.
  if (layers[kFromProfile].contains("profile")) flags->named.emplace_back("profile");
  return warnings;
}

Status ReadSecrets(FileSystem* files, AuthType auth, GlobalFlags* flags) {
  const auto read = [&](const std::string& flag, const std::string& path, AuthType used_by,
                        std::string* target) -> Status {
    // The file of another method may be missing, unless the command line names it.
    if (path.empty() || (auth != used_by && flags->sources[flag + "-file"] != "flag")) return {};
    CHECK(files != nullptr);
    auto saved = credentials::ReadCredential(*files, path);
    if (!saved) return Annotate(saved.error(), "-" + flag + "-file");
    *target = std::move(*saved);
    flags->sources[flag] = "file " + path;
    return {};
  };
  Status status = read("pwd", flags->password_file, AuthType::kBasic, &flags->password);
  if (status) status = read("secret", flags->secret_file, AuthType::kJwt, &flags->secret);
  return status;
}

}  // namespace almanac::ctl
