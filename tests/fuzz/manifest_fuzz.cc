// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The manifests of backups, which users copy, keep for years and edit.
#include "backup/manifest.h"

#include <string>
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"

namespace almanac::fuzz {

void RunOne(std::string_view input) {
  Result<backup::Manifest> manifest = backup::ParseManifest(input, "m");
  if (!manifest) return;
  std::string names = manifest->meta.file_name;
  for (const backup::ArchiveEntry& entry : manifest->files) names += entry.file_name;
  CHECK(names.find_first_of(std::string_view("/\0", 2)) == std::string::npos, "names a path");
  static_cast<void>(Describe(manifest->selection));
  manifest->cluster_id = manifest->cluster_id.value_or(1);
  CHECK(backup::ParseManifest(EncodeManifest(*manifest), "m") == manifest);
}

}  // namespace almanac::fuzz
