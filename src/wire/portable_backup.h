// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the `.meta` file of a portable backup, even if it has parts that Almanac does not know.
//
// Layer: wire. backup_codec.cc defines it.
#pragma once

#include <string>
#include <string_view>

#include "wire/backup_codec.h"

namespace almanac::wire {

struct PortableBackup : Backup {
  /// True if the file's outer message has unknown fields, as in a backup from InfluxDB Enterprise.
  /// DecodeBackup() refuses such a file.
  bool has_unread_parts = false;
};

/// Like DecodeBackup(), but accepts unknown parts. Use it if only the databases are needed.
[[nodiscard]] Result<PortableBackup> DecodePortableBackup(std::string_view bytes,
                                                          const std::string& origin);

}  // namespace almanac::wire
