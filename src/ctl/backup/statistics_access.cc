// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/statistics_access.h"

#include <string_view>
#include <utility>

#include "credentials/saved_credential.h"
#include "ctl/backup/node_access.h"

namespace almanac::ctl {
namespace {

/// Closes the connection after each request. An idle connection could take a node's last file
/// descriptor, so that the backup could not connect to it.
class ClosingSender final : public http::Sender {
 public:
  explicit ClosingSender(std::unique_ptr<http::Sender> sender) : sender_(std::move(sender)) {}

  void Send(http::ClientRequest request, Done done) override {
    request.headers.Set("Connection", "close");
    sender_->Send(std::move(request), std::move(done));
  }
  void Stop() override { sender_->Stop(); }

 private:
  const std::unique_ptr<http::Sender> sender_;
};

}  // namespace

Result<StatisticsAccess> OpenStatisticsAccess(Invocation& invocation, const CommandFlags& flags) {
  const http::ByteStreamOptions stream = DataStreamOptions(invocation, flags);
  const GlobalFlags& settings = invocation.flags();
  const bool is_given = !flags.data_user.empty();
  const std::string& user = is_given ? flags.data_user : settings.data_user;
  const std::string& file = is_given ? flags.data_password_file : settings.data_password_file;
  if (user.empty() != file.empty()) {
    return Fail(ErrorCode::kInvalid,
                "set both data-user and data-pwd-file, or neither; `config` shows their sources");
  }
  datanode::HandoffAccess access{stream.use_tls, user, ""};
  if (!file.empty()) {
    const auto read = credentials::ReadCredential(*invocation.environment().files, file);
    if (!read) return Annotate(read.error(), "-data-pwd-file");
    access.password = *read;
  }
  http::ClientOptions options;
  options.tls = stream.tls;
  auto client = http::Client::Create(invocation.environment().clock, options);
  if (!client) return std::unexpected(client.error());
  return StatisticsAccess{std::make_unique<ClosingSender>(std::move(*client)), std::move(access)};
}

std::string ReplaceSettingsWithFlags(std::string reason) {
  constexpr std::string_view kSettings = "set [shards] debug-user and debug-password";
  const std::size_t at = reason.find(kSettings);
  if (at != std::string::npos)
    reason.replace(at, kSettings.size(), "add -data-user and -data-pwd-file");
  return reason;
}

}  // namespace almanac::ctl
