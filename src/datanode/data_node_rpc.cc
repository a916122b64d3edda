// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/data_node_rpc.h"

#include <chrono>
#include <utility>

#include "base/limits.h"
#include "datanode/diagnosis.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;
using std::chrono::hours;
using std::chrono::seconds;

// How long each answer may take, from what the data node waits for, and room for the network.
constexpr seconds kJoinPatience{30};   // 10 s of tries, of which the last may take 11 s more.
constexpr seconds kLeavePatience{20};  // 10 s until it sees itself gone.
constexpr seconds kListPatience{60};   // It looks at the files of each.
constexpr seconds kHandoffPatience{30};
// The whole shard goes over the network, or all its files are deleted; keep-alives watch.
constexpr hours kCopyPatience{24};
constexpr hours kRemovePatience{24};

Status Verdict(const std::optional<std::string>& error, const std::string& address) {
  if (!error) return {};
  return Fail(ErrorCode::kRejected,
              error->empty() ? "data node " + address + " refused without a reason" : *error);
}

/// The data node may have heard the question, and do as it says.
tl::unexpected<Error> Lost(Error error) {
  if (error.code == ErrorCode::kUnavailable) error.code = ErrorCode::kInternal;
  return tl::unexpected(std::move(error));
}

}  // namespace

Result<std::string> TcpDataNodeRpc::Ask(const std::string& address, dn::RecordType type,
                                        const std::string& record, Duration patience) {
  // Without a port it would be a web server's; and it goes into a URL.
  if (const auto parsed = CheckDataNodeAddress(address); !parsed) {
    return Fail(ErrorCode::kRejected, "dial tcp: " + parsed.error().message);
  }
  auto stream = http::ByteStream::Connect(clock_, address, options_, stop_);
  const auto explained = [&](const Error& error) {
    return Diagnose(error, clock_, address, options_.use_tls, stop_);
  };
  if (!stream) return options_.use_tls ? explained(stream.error()) : tl::unexpected(stream.error());
  const Deadline deadline = clock_.Now() + patience;
  if (const Status sent = (*stream)->Write(std::string(1, dn::kHeaderByte) + record, deadline);
      !sent) {
    return explained(Lost(sent.error()).value());
  }
  const auto head = (*stream)->Read(dn::kRecordHeadBytes, deadline);
  if (!head) return explained(Lost(head.error()).value());
  const auto length = dn::DecodeAnswerHead(*head, type, limits::kDataNodeAnswerBytesMax);
  if (!length) return explained(Annotate(length.error(), address).value());
  auto answer = (*stream)->Read(*length, deadline);
  if (!answer) return Lost(answer.error());
  return answer;
}

Status TcpDataNodeRpc::AskPlainly(const std::string& address, dn::RecordType type,
                                  const std::string& record, Duration patience) {
  const auto message = Ask(address, type, record, patience);
  if (!message) return tl::unexpected(message.error());
  const auto answer = dn::DecodePlainAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  return Verdict(answer->error, address);
}

Result<dn::NodeInfo> TcpDataNodeRpc::JoinCluster(const std::string& address,
                                                 const dn::JoinClusterRequest& request) {
  const auto message =
      Ask(address, dn::RecordType::kJoinCluster, dn::EncodeRequest(request), kJoinPatience);
  if (!message) return tl::unexpected(message.error());
  const auto answer = dn::DecodeJoinClusterAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  if (const Status verdict = Verdict(answer->error, address); !verdict) {
    return tl::unexpected(verdict.error());
  }
  if (!answer->node) {
    return Fail(ErrorCode::kCorrupt, address + " joined but did not report its node id");
  }
  return *answer->node;
}

Status TcpDataNodeRpc::LeaveCluster(const std::string& address) {
  return AskPlainly(address, dn::RecordType::kLeaveCluster,
                    dn::EncodeBareRequest(dn::RecordType::kLeaveCluster), kLeavePatience);
}

Status TcpDataNodeRpc::CopyShard(const std::string& destination,
                                 const dn::CopyShardRequest& request) {
  return AskPlainly(destination, dn::RecordType::kCopyShard, dn::EncodeRequest(request),
                    kCopyPatience);
}

Status TcpDataNodeRpc::RemoveShard(const std::string& address, ShardId shard) {
  return AskPlainly(address, dn::RecordType::kRemoveShard,
                    dn::EncodeRequest(dn::RemoveShardRequest{shard}), kRemovePatience);
}

Result<std::map<ShardId, HeldShard>> TcpDataNodeRpc::ListShards(const std::string& address) {
  const auto message = Ask(address, dn::RecordType::kListShards,
                           dn::EncodeBareRequest(dn::RecordType::kListShards), kListPatience);
  if (!message) return tl::unexpected(message.error());
  const auto answer = dn::DecodeListShardsAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  if (const Status verdict = Verdict(answer->error, address); !verdict) {
    return tl::unexpected(verdict.error());
  }
  return ParseHeldShards(answer->shards_json);
}

Status TcpDataNodeRpc::RemoveHintedHandoff(const std::string& address, NodeId node) {
  return AskPlainly(address, dn::RecordType::kRemoveHintedHandoff,
                    dn::EncodeRequest(dn::RemoveHintedHandoffRequest{node}), kHandoffPatience);
}

}  // namespace almanac::server
