// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-meta import`: founds a cluster that begins with metadata from elsewhere: of another
// implementation's servers, or of a cluster that is lost.
//
// Layer: apps. Offline, so that no data node ever sees the new cluster without what it knew: it
// would take the emptiness for its cluster's state.
#pragma once

#include <string>

#include "base/error.h"
#include "offline/offline.h"

namespace almanac::apps {

struct ImportOptions {
  std::string meta_directory;
  std::string file;          ///< The body of a `GET /?index=0`.
  std::string http_address;  ///< This server, as others reach it.
  std::string raft_address;
};

/// kPrecondition, with nothing changed, where this server belongs to a cluster already or the file
/// lacks something. Cut off, it leaves a server without a cluster, and may be run again.
[[nodiscard]] Status Import(const ImportOptions& options, const OfflineEnvironment& environment);

}  // namespace almanac::apps
