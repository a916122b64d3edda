// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/system_authorities.h"

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include <fnmatch.h>
#include <sys/stat.h>

namespace almanac::tls {
namespace {

constexpr const char* kDebianBundle = "/etc/ssl/certs/ca-certificates.crt";

using FileIdentity = std::pair<dev_t, ino_t>;

/// Of the regular file that `path` leads to.
std::optional<FileIdentity> IdentityOf(const std::string& path) {
  struct stat facts{};
  if (::stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode)) return std::nullopt;
  return FileIdentity{facts.st_dev, facts.st_ino};
}

/// As in 5ed36f99.0.
bool IsHashedName(const std::string& name) {
  return name.find_first_not_of("0123456789abcdef") == 8 &&
         ::fnmatch("????????.[0-9]", name.c_str(), 0) == 0;
}

}  // namespace

std::string FindSystemBundle(const std::string& root) {
  for (const char* path :
       {kDebianBundle, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
        "/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/cert.pem"}) {
    if (IdentityOf(root + path)) return root + path;
  }
  return "";
}

SystemAuthorities FindSystemAuthorities(const std::string& root) {
  SystemAuthorities found;
  found.bundle = FindSystemBundle(root);
  std::set<FileIdentity> covered;
  if (const auto bundle = IdentityOf(found.bundle)) covered.insert(*bundle);
  std::map<FileIdentity, std::string> files;
  for (const std::string& directory : {root + "/etc/ssl/certs", root + "/etc/pki/tls/certs"}) {
    bool has_hashes = false;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
      const auto identity = IdentityOf(entry->path());
      if (!identity) continue;
      files.emplace(*identity, entry->path());
      if (!IsHashedName(entry->path().filename())) continue;
      has_hashes = true;
      covered.insert(*identity);
    }
    if (has_hashes) found.directories.push_back(directory);
  }
  for (const auto& [identity, path] : files) {
    if (!covered.contains(identity)) found.files.push_back(path);
  }
  // Debian's update-ca-certificates writes both from one list. Red Hat only links to its bundle.
  std::error_code ignored;
  found.is_bundle_hashed = found.bundle == root + kDebianBundle && !found.directories.empty() &&
                           !std::filesystem::is_symlink(found.bundle, ignored);
  return found;
}

}  // namespace almanac::tls
