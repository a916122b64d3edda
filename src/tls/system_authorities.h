// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where the host keeps its certificate authorities. The paths are those that Go searches on Linux,
// so Almanac trusts what a data node on the same host trusts.
//
// Layer: tls.
#pragma once

#include <string>
#include <vector>

namespace almanac::tls {

struct SystemAuthorities {
  /// The first bundle that exists; empty if there is none.
  std::string bundle;
  /// The bundle's certificates are also in `directories`, so it need not be parsed.
  bool is_bundle_hashed = false;
  /// Those with hashed file names, from which OpenSSL reads a certificate only when it needs it.
  std::vector<std::string> directories;
  /// The other files of the searched directories, which no hashed name leads to.
  std::vector<std::string> files;
};

/// The first bundle that exists, or an empty string. `root` is put before each path.
[[nodiscard]] std::string FindSystemBundle(const std::string& root = "");

[[nodiscard]] SystemAuthorities FindSystemAuthorities(const std::string& root = "");

}  // namespace almanac::tls
