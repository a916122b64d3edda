// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/merge/shard_copy.h"

#include <chrono>

#include "datanode/data_node_rpc.h"
#include "datanode/node_json.h"
#include "wire/point_codec.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;

/// The longest silence in a response. A node sorts all series of a measurement before it sends the
/// first, and does not list its shards while it receives a copy.
constexpr std::chrono::minutes kSilenceMax{2};
constexpr int kFatalCrashCount = 2;
/// Entries remain for shards that were deleted before they were read again.
constexpr std::size_t kCrashEntriesMax = 100'000;
constexpr std::size_t kNodeErrorBytesMax = 300;

/// A node's error text, which can quote users' names, as printable ASCII.
std::string PrintableError(std::string_view text) {
  std::string out(text.substr(0, kNodeErrorBytesMax));
  for (char& byte : out) {
    if (byte < ' ' || byte > '~') byte = '?';
  }
  return out;
}

/// Turns the error text in a decoded answer into kRejected.
template <typename Answer>
Result<Answer> Accepted(Result<Answer> answer) {
  if (!answer) return answer;
  const std::optional<std::string>& error = answer->error;
  if (error) return Fail(ErrorCode::kRejected, PrintableError(*error));
  return answer;
}

}  // namespace

void ReadCrashes::Count(ShardId shard, const std::string& address) {
  const std::lock_guard lock(mutex_);
  if (counts_.size() >= kCrashEntriesMax) counts_.erase(counts_.begin());
  ++counts_[{shard, address}];
}

void ReadCrashes::Forget(ShardId shard, const std::string& address) {
  const std::lock_guard lock(mutex_);
  counts_.erase({shard, address});
}

void ReadCrashes::Forget(ShardId shard) {
  const std::lock_guard lock(mutex_);
  std::erase_if(counts_, [shard](const auto& entry) { return entry.first.first == shard; });
}

bool ReadCrashes::IsFatal(ShardId shard, const std::string& address) const {
  const std::lock_guard lock(mutex_);
  const auto found = counts_.find({shard, address});
  return found != counts_.end() && found->second >= kFatalCrashCount;
}

Status ShardCopy::BeginRead(dn::TimeSpan span) {
  if (environment_.crashes.IsFatal(copies_.shard, address_)) {
    return Failed({ErrorCode::kPrecondition,
                   "the node died twice while it read this shard; check its files with "
                   "influx_inspect verify"});
  }
  stream_.reset();
  is_listed_ = true;
  is_whole_read_ = span == dn::TimeSpan{};
  const dn::ReadShardRequest request{{copies_.shard}, copies_.database, copies_.policy, span};
  auto response = environment_.dialer.Send(address_, dn::EncodeRequest(request), environment_.stop);
  if (!response) return Failed(response.error());
  response_ = std::move(*response);
  return {};
}

Result<const dn::ValueChunk*> ShardCopy::Next() {
  if (!stream_) {
    if (const Status accepted = AwaitAcceptance(); !accepted) return Failed(accepted.error());
  }
  auto chunk = stream_->Next();
  if (chunk) {
    if (*chunk == nullptr && is_whole_read_) environment_.crashes.Forget(copies_.shard, address_);
    return chunk;
  }
  if (chunk.error().code != ErrorCode::kUnavailable) return Failed(chunk.error());
  if (const Status absent = ExplainCut(chunk.error(), stream_->has_begun()); !absent) {
    return Failed(absent.error());
  }
  is_listed_ = false;
  return nullptr;
}

Status ShardCopy::AwaitAcceptance() {
  const auto answer = Accepted(ReadAnswer(*response_, dn::RecordType::kReadShard, kSilenceMax)
                                   .and_then(dn::DecodePlainAnswer));
  if (!answer) return tl::unexpected(answer.error());
  stream_ =
      std::make_unique<dn::ValueStream>([this](std::span<char> into) { return ReadBytes(into); });
  return {};
}

Result<std::size_t> ShardCopy::ReadBytes(std::span<char> into) {
  auto got = response_->ReadSome(into, kSilenceMax);
  if (!got) return got;
  environment_.progress.bytes_read += *got;
  if (const Status paid = environment_.read_bytes.Take(*got, environment_.stop); !paid) {
    return tl::unexpected(paid.error());
  }
  return got;
}

// An absent shard, a disabled one and a crash all end the stream in the same way.
Status ShardCopy::ExplainCut(const Error& cut, bool has_begun) {
  const auto is_held = AskIfListed();
  if (!is_held && is_held.error().code == ErrorCode::kUnavailable) {
    environment_.crashes.Count(copies_.shard, address_);
  }
  if (!is_held) return Annotate(is_held.error(), cut.message);
  if (*is_held || has_begun) return tl::unexpected(cut);
  return {};
}

Result<bool> ShardCopy::AskIfListed() const {
  const auto answer = Accepted(
      Ask(dn::EncodeBareRequest(dn::RecordType::kListShards)).and_then(dn::DecodeListShardsAnswer));
  if (!answer) return tl::unexpected(answer.error());
  const auto held = datanode::ParseHeldShards(answer->shards_json);
  if (!held) return tl::unexpected(held.error());
  return held->contains(copies_.shard);
}

Status ShardCopy::CheckNames() const {
  const auto measurements =
      Accepted(Ask(dn::EncodeRequest(dn::MeasurementNamesRequest{copies_.database}))
                   .and_then(dn::DecodeMeasurementNamesAnswer));
  if (!measurements) return Failed(measurements.error());
  for (const std::string& name : measurements->names) {
    if (const Status valid = dn::CheckMeasurementName(name); !valid) return Failed(valid.error());
  }
  const auto tags = Accepted(Ask(dn::EncodeRequest(dn::TagKeysRequest{{copies_.shard}}))
                                 .and_then(dn::DecodeTagKeysAnswer));
  if (!tags) return Failed(tags.error());
  const auto keys = datanode::ParseTagKeys(tags->keys_json);
  if (!keys) return Failed(keys.error());
  for (const std::string& key : *keys) {
    if (const Status valid = dn::CheckTagKey(key); !valid) return Failed(valid.error());
  }
  return {};
}

Status ShardCopy::Write(std::vector<std::string> points) const {
  const std::size_t count = points.size();
  if (Status paid = environment_.written_values.Take(count, environment_.stop); !paid) return paid;
  const auto answer = Ask(dn::EncodeRequest(dn::WriteShardRequest{
                              copies_.shard, std::move(points), copies_.database, copies_.policy}))
                          .and_then(dn::DecodeWriteShardAnswer);
  if (!answer) return Failed(answer.error());
  if (answer->code == 0) {
    environment_.progress.values_written += count;
    return {};
  }
  // The protocol has one code for all failures, so only the text shows that a retry cannot help.
  if (answer->message.find("opening shard previously failed") != std::string::npos) {
    return Failed({ErrorCode::kPrecondition,
                   "the copy failed to open; stop that node, move the shard's data and WAL "
                   "directories away, start it, and run `heal`"});
  }
  const bool is_final = answer->message.find("partial write") != std::string::npos ||
                        answer->message.find("type conflict") != std::string::npos;
  return Failed({is_final ? ErrorCode::kPrecondition : ErrorCode::kRejected,
                 PrintableError(answer->message)});
}

Result<std::string> ShardCopy::Ask(const std::string& record) const {
  return AskNode(environment_.dialer, address_, record, kSilenceMax, environment_.stop);
}

tl::unexpected<Error> ShardCopy::Failed(Error error) const {
  return Annotate(std::move(error),
                  "shard " + std::to_string(copies_.shard.value()) + " on " + address_);
}

}  // namespace almanac::server
