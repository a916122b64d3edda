// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/merge/tcp_data_path.h"

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "base/os/waiting.h"
#include "base/text/base64.h"
#include "datanode/diagnosis.h"
#include "datanode/node_json.h"
#include "server/merge/merge_pass.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kBarrierProbePatience{5};

}  // namespace

TcpDataPath::TcpDataPath(const Clock& clock, http::Sender& client, DataPathOptions options)
    : clock_(clock),
      options_(std::move(options)),
      handoff_(clock, client,
               {options_.stream.use_tls, options_.debug_user, options_.debug_password}),
      dialer_(clock, options_.stream),
      read_bytes_(clock, options_.read_bytes_per_second),
      written_values_(clock, options_.written_values_per_second) {}

Result<bool> TcpDataPath::KnowsDatabase(const std::string& tcp_address, const std::string& database,
                                        std::stop_token stop) {
  namespace dn = wire::data_node;
  const auto answer =
      AskNode(dialer_, tcp_address, dn::EncodeRequest(dn::ReadShardRequest{{}, database, "", {}}),
              kBarrierProbePatience, stop)
          .and_then(dn::DecodePlainAnswer);
  if (!answer) return Annotate(answer.error(), "data node " + tcp_address);
  const std::optional<std::string>& error = answer->error;
  // The node looks for the default policy only after it has found the database.
  if (!error || *error == "invalid retention policy") return true;
  if (*error == dn::kNoDatabaseError) return false;
  return Fail(ErrorCode::kRejected, "data node " + tcp_address + ": " + *error);
}

HandoffQueues TcpDataPath::ListQueues(const std::string& http_address, std::stop_token stop) {
  return handoff_.ListQueues(http_address, stop);
}

MergeReport TcpDataPath::Merge(const CopyPair& copies, MergeMode mode, MergeProgress* progress,
                               std::stop_token stop) {
  MergeProgress unobserved;
  const MergeEnvironment environment{clock_,         dialer_,
                                     read_bytes_,    written_values_,
                                     crashes_,       progress != nullptr ? *progress : unobserved,
                                     std::move(stop)};
  return RunMergePass(environment, copies, mode, {});
}

}  // namespace almanac::server
