// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The data path over the network: the TCP port of data nodes, and /debug/vars on their HTTP port.
//
// Layer: server/merge. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <string>

#include "datanode/throttle.h"
#include "http/client/byte_stream.h"
#include "http/client/client.h"
#include "server/merge/data_path.h"
#include "server/merge/node_link.h"
#include "server/merge/shard_copy.h"

namespace almanac::server {

struct DataPathOptions {
  http::ByteStreamOptions stream;
  /// Limits on all passes together; 0 is unlimited. A number takes about 16 bytes to read.
  std::uint64_t read_bytes_per_second = 0;
  std::uint64_t written_values_per_second = 0;
  /// An admin, for nodes with `pprof-auth-enabled`. Empty: none.
  std::string debug_user;
  std::string debug_password;
};

/// Thread-safe. A pass holds at most about 48 MB.
class TcpDataPath final : public DataPath {
 public:
  /// `clock` and `client` outlive it.
  TcpDataPath(const Clock& clock, http::Sender& client, DataPathOptions options);

  [[nodiscard]] Result<bool> KnowsDatabase(const std::string& tcp_address,
                                           const std::string& database,
                                           std::stop_token stop) override;
  /// The HTTP port has TLS settings of its own, so this tries the scheme of the TCP port and then
  /// the other. If the TCP port uses TLS, the password is never sent without it.
  [[nodiscard]] HandoffQueues ListQueues(const std::string& http_address,
                                         std::stop_token stop) override;
  [[nodiscard]] MergeReport Merge(const CopyPair& copies, MergeMode mode, MergeProgress* progress,
                                  std::stop_token stop) override;
  void ForgetCrashes(ShardId shard) override { crashes_.Forget(shard); }

 private:
  const Clock& clock_;
  const DataPathOptions options_;
  datanode::HandoffProbe handoff_;
  TcpNodeDialer dialer_;
  datanode::Throttle read_bytes_;
  datanode::Throttle written_values_;
  ReadCrashes crashes_;
};

}  // namespace almanac::server
