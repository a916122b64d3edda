// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the `.meta` file of a portable backup, also one with parts that Almanac does not know.
//
// Layer: wire. backup_codec.cc defines it.
#pragma once

#include <string>
#include <string_view>

#include "wire/backup_codec.h"

namespace almanac::wire {

struct PortableBackup : Backup {
  /// The wrapper has further fields, as InfluxDB Enterprise's does. DecodeBackup refuses that.
  bool has_unread_parts = false;
};

/// DecodeBackup for a reader that needs only the databases.
[[nodiscard]] Result<PortableBackup> DecodePortableBackup(std::string_view bytes,
                                                          const std::string& origin);

}  // namespace almanac::wire
