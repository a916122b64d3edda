// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/merge/node_link.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "datanode/diagnosis.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kSendPatience{60};
/// The longest answers list names or shards. This allows about 100,000 of either.
constexpr std::size_t kNodeAnswerBytesMax = std::size_t{16} << 20;

class TcpNodeResponse final : public NodeResponse {
 public:
  TcpNodeResponse(const Clock& clock, std::unique_ptr<http::ByteStream> stream)
      : clock_(clock), stream_(std::move(stream)) {}

  [[nodiscard]] Result<std::size_t> ReadSome(std::span<char> into, Duration patience) override {
    return stream_->ReadSome(into, clock_.Now() + patience);
  }

 private:
  const Clock& clock_;
  const std::unique_ptr<http::ByteStream> stream_;
};

Result<std::string> ReadExactly(NodeResponse& response, std::size_t count, Duration patience) {
  std::string bytes(count, '\0');
  for (std::size_t have = 0; have < count;) {
    const auto got = response.ReadSome(std::span(bytes).subspan(have), patience);
    if (!got) return tl::unexpected(got.error());
    if (*got == 0) return Fail(ErrorCode::kUnavailable, "the node closed the connection");
    have += *got;
  }
  return bytes;
}

}  // namespace

Result<std::unique_ptr<NodeResponse>> TcpNodeDialer::Send(const std::string& address,
                                                          std::string_view record,
                                                          std::stop_token stop) {
  if (const Status valid = datanode::CheckDataNodeAddress(address); !valid) {
    return tl::unexpected(valid.error());
  }
  auto stream = http::ByteStream::Connect(clock_, address, options_, std::move(stop));
  if (!stream) return tl::unexpected(stream.error());
  const Status sent = (*stream)->Write(wire::data_node::kHeaderByte + std::string(record),
                                       clock_.Now() + kSendPatience);
  if (!sent) return tl::unexpected(sent.error());
  return std::make_unique<TcpNodeResponse>(clock_, std::move(*stream));
}

Result<std::string> ReadAnswer(NodeResponse& response, wire::data_node::RecordType type,
                               Duration patience) {
  const auto head = ReadExactly(response, wire::data_node::kRecordHeadBytes, patience);
  if (!head) return tl::unexpected(head.error());
  const auto length = wire::data_node::DecodeAnswerHead(*head, type, kNodeAnswerBytesMax);
  if (!length) return tl::unexpected(length.error());
  return ReadExactly(response, *length, patience);
}

Result<std::string> AskNode(NodeDialer& dialer, const std::string& address, std::string_view record,
                            Duration patience, const std::stop_token& stop) {
  const auto response = dialer.Send(address, record, stop);
  if (!response) return tl::unexpected(response.error());
  return ReadAnswer(**response, static_cast<wire::data_node::RecordType>(record.front()), patience);
}

}  // namespace almanac::server
