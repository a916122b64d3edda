// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/dialer.h"

#include "datanode/diagnosis.h"

namespace almanac::datanode {
namespace {

class TcpConnection final : public Connection {
 public:
  TcpConnection(const Clock& clock, std::unique_ptr<http::ByteStream> stream, std::stop_token stop)
      : clock_(clock), stream_(std::move(stream)), stop_(std::move(stop)) {}

  // Check the stop here: the stream checks it only when it waits, and a fast peer causes no wait.
  [[nodiscard]] Status Write(std::string_view bytes, Duration patience) override {
    if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    return stream_->Write(bytes, clock_.Now() + patience);
  }
  [[nodiscard]] Result<std::size_t> ReadSome(std::span<char> into, Duration patience) override {
    if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    return stream_->ReadSome(into, clock_.Now() + patience);
  }
  [[nodiscard]] std::optional<WallTime> certificate_expiry() const override {
    return stream_->CertificateExpiry();
  }

 private:
  const Clock& clock_;
  const std::unique_ptr<http::ByteStream> stream_;
  const std::stop_token stop_;
};

}  // namespace

Result<std::unique_ptr<Connection>> TcpDialer::Dial(const std::string& address,
                                                    std::stop_token stop) {
  // The address goes into a URL, where a missing port would mean that of a web server.
  if (const Status valid = CheckDataNodeAddress(address); !valid) {
    return Annotate(valid.error(), "dial tcp");
  }
  auto stream = http::ByteStream::Connect(clock_, address, options_, stop);
  if (!stream) return std::unexpected(stream.error());
  return std::make_unique<TcpConnection>(clock_, std::move(*stream), std::move(stop));
}

Error TcpDialer::Explain(Error error, const std::string& address, const std::stop_token& stop) {
  if (!CheckDataNodeAddress(address)) return error;
  return Diagnose(std::move(error), clock_, address, options_.use_tls, stop).error();
}

}  // namespace almanac::datanode
