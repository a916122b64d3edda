// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/real_path.h"

#include <filesystem>
#include <system_error>

namespace almanac {

Result<std::string> FollowLink(const std::string& link) {
  std::error_code error;
  const std::filesystem::path target = std::filesystem::canonical(link, error);
  if (!error) return target.string();
  return Fail(ErrorCode::kPrecondition,
              "cannot follow the symbolic link " + link + ": " + error.message());
}

}  // namespace almanac
