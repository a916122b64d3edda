// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl backup: saves the metadata of the whole cluster to a file that influxd-meta import
// takes. Text and file name are those of InfluxDB Enterprise; the open original has no backup.
#include <ostream>

#include "base/check.h"
#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "client/cache/snapshot_answer.h"
#include "ctl/commands.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kOnlyMeta = "only-meta";

CommandResult CheckBackup(const CommandFlags& flags, const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"the directory to save to is needed"}); !taken) {
    return taken;
  }
  if (flags.strategy == kOnlyMeta) return {};
  // Whoever expects the points as well must not find out after a loss.
  CommandError error{true, "only the metadata can be saved here, and not the points", ""};
  error.next = "say -strategy only-meta, and save the points on the data nodes: influxd backup";
  return tl::unexpected(std::move(error));
}

/// "20060102T150405Z.meta"
std::string FileName(WallTime now) {
  constexpr std::int64_t kSecond = std::chrono::nanoseconds(std::chrono::seconds(1)).count();
  std::string name = FormatGoTime(WallTime{now.unix_nanos / kSecond * kSecond});
  std::erase_if(name, [](char c) { return c == '-' || c == ':'; });
  return name + ".meta";
}

/// What the leader has after a read barrier; an error where passwords are missing in it.
tl::expected<http::ClientResponse, CommandError> FetchMetadata(Invocation& invocation,
                                                               MetaIndex* index) {
  Question question;
  question.address = invocation.flags().bind;
  question.path = "/?index=0&consistent=true";
  question.max_response_bytes = client::kSnapshotBytesMax;
  auto response = invocation.Send(question);
  if (!response) return Failed(invocation, response.error());
  const auto answer = client::ParseSnapshot(*response);
  if (!answer) return OperationError(question.address + ": " + answer.error().message);
  *index = answer->cluster->index();
  std::string without_hash;
  answer->cluster->public_state().users.ForEach([&](const model::User& user) {
    if (user.hash.empty()) without_hash = user.name;
  });
  if (without_hash.empty()) return std::move(*response);
  CommandError error{false,
                     question.address + " shows no password of user \"" + without_hash + "\"", ""};
  error.next =
      "servers show them to the cluster's own token alone: -auth-type jwt, -secret "
      "<internal-shared-secret>, and no -user; if that was given, set this user's password anew";
  return tl::unexpected(std::move(error));
}

}  // namespace

CommandResult Backup(Invocation& invocation, const CommandFlags& flags,
                     const Arguments& arguments) {
  if (const auto fine = CheckBackup(flags, arguments); !fine) return NewError(fine.error());
  const Environment& environment = invocation.environment();
  CHECK(environment.files != nullptr);
  FileSystem& files = *environment.files;
  const Instant began = environment.clock.Now();
  const std::string& directory = arguments[0];
  MetaIndex index;
  const auto fetched = FetchMetadata(invocation, &index);
  if (!fetched) return NewError(fetched.error());
  const std::string bytes = std::to_string(fetched->body.size());
  invocation.out() << "Backing up meta data... Done. " << bytes << " bytes transferred\n";
  const Status made = files.MakeDirectory(directory);
  const std::string name = FileName(environment.clock.WallNow());
  // With the dot it may be a link to a directory.
  const Status saved = made || made.error().code == ErrorCode::kExists
                           ? ReplaceFile(files, directory + "/.", name, fetched->body)
                           : made;
  if (!saved) return NewError(OperationError(saved.error().message).value());
  invocation.out() << "Backed up to " << directory << " in "
                   << FormatGoDuration(environment.clock.Now() - began) << ", transferred " << bytes
                   << " bytes\n";
  invocation.SetAnswer(JsonObject()
                           .Text("path", JoinPath(directory, name))
                           .Number("bytes", fetched->body.size())
                           .Number("index", index.value())
                           .ToString());
  return {};
}

}  // namespace almanac::ctl
