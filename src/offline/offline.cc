// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/offline.h"

namespace almanac::apps {

Error BelongsToAnother(const std::string& directory, std::string_view command) {
  return {
      ErrorCode::kPrecondition,
      directory +
          " belongs to another user, who could not read the files created now; run the command as "
          "the server's user: runuser -u influxdb -- influxd-meta " +
          std::string(command) + " [flags]"};
}

Result<std::unique_ptr<store::MetaDirectory>> OpenOffline(FileSystem& files,
                                                          const std::string& meta_directory,
                                                          std::string_view command) {
  if (store::MetaDirectory::IsAnotherUsers(files, meta_directory)) {
    return std::unexpected(BelongsToAnother(meta_directory, command));
  }
  auto directory = store::MetaDirectory::Open(files, meta_directory);
  if (!directory && directory.error().code == ErrorCode::kUnavailable) {
    return Fail(ErrorCode::kUnavailable, directory.error().message + "; stop it first");
  }
  return directory;
}

}  // namespace almanac::apps
