// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/value_writer.h"

#include <algorithm>

#include "base/check.h"

namespace almanac::supervisor::copies {
namespace {

// The size of one request. Only one that has grown reaches the maximums.
constexpr std::uint64_t kWritePoints = 5000;
constexpr std::uint64_t kWritePointsMax = 2 * kWritePoints;
constexpr std::size_t kWriteBytesMax = 8 * kWriteBytes;
/// A request is in memory as points, as a record, and as the bytes to send.
constexpr std::size_t kCopiesOfWrite = 3;
/// A grown request may take this part of the time between two checks for deletes.
constexpr int kWritesPerRecheck = 4;

}  // namespace

bool FillsWrite(const Operation& operation, std::size_t points, std::size_t bytes,
                std::size_t bytes_max) {
  const std::uint64_t rate = operation.shared.written_values.units_per_second();
  std::uint64_t points_max = bytes_max > kWriteBytes ? kWritePointsMax : kWritePoints;
  if (rate != 0) points_max = std::min(points_max, rate / 8 + 1);
  return points >= points_max || bytes >= bytes_max;
}

std::unexpected<Failure> WriteFailure(const Error& error) {
  Outcome outcome = Outcome::kRetry;
  if (error.code == ErrorCode::kClosed) outcome = Outcome::kStopped;
  if (error.code == ErrorCode::kInvalid) outcome = Outcome::kRefused;
  if (error.code == ErrorCode::kExhausted) outcome = Outcome::kNeedsUpload;
  if (error.code == ErrorCode::kPrecondition) outcome = Outcome::kNoSpace;
  return std::unexpected(Failure{outcome, error.message});
}

Status NameCheck::Check(std::string_view key) {
  if (!datanode::IsAmbiguousKey(key)) return {};
  const auto parts = datanode::KeyParts::Of(key);
  std::pair field(parts.Measurement(), std::string(parts.field));
  if (fields_.contains(field)) return {};
  // The files cannot tell whether the second separator is part of the field's name.
  const auto is_field =
      operation_.client.TypeOfField(source_, operation_.shard.id, field.first, field.second)
          .transform([](const auto& type) { return type.has_value(); });
  const bool is_unanswered = !is_field && is_field.error().code == ErrorCode::kInternal;
  if (!is_field && !is_unanswered) return std::unexpected(is_field.error());
  if (!is_field.value_or(false)) {
    return Fail(ErrorCode::kInvalid,
                datanode::DescribeKey(key) +
                    " cannot be copied: its measurement or a tag contains " +
                    std::string(tsm::kFieldSeparator) +
                    ", so queries would show it under another name; drop that series first");
  }
  fields_.insert(std::move(field));
  return {};
}

Attempt<> ValueWriter::Begin(std::string_view key, tsm::ValueType type) {
  encoder_.reset();
  auto encoder = names_.Check(key).and_then([&] { return datanode::PointEncoder::For(key, type); });
  if (!encoder) return ReadFailure(encoder.error(), Side::kSource);
  encoder_ = std::move(*encoder);
  return {};
}

Attempt<> ValueWriter::Add(std::int64_t time, std::uint64_t bits, std::string_view text) {
  CHECK(encoder_.has_value());
  auto point = encoder_->Encode(time, bits, text);
  if (!point) return ReadFailure(point.error(), Side::kSource);
  bytes_ += point->size();
  points_.push_back(std::move(*point));
  return FillsWrite(operation_, points_.size(), bytes_, bytes_max_) ? Flush() : Attempt<>();
}

// Each request costs a round trip, and with long keys a small one holds few values.
void ValueWriter::Resize(std::size_t sent_bytes, Duration took) {
  const Duration time_max = operation_.shared.tuning.recheck_interval / kWritesPerRecheck;
  if (took > time_max) {
    bytes_max_ = kWriteBytes;
    charge_.Release();
  } else if (2 * took <= time_max && sent_bytes >= bytes_max_ && bytes_max_ < kWriteBytesMax &&
             operation_.shared.memory.Add(charge_, kCopiesOfWrite * bytes_max_, Need::kBatch)) {
    bytes_max_ *= 2;
  }
}

Attempt<> ValueWriter::Flush() {
  const std::size_t count = points_.size();
  if (count == 0) return {};
  if (const auto& why_not = operation_.progress.why_not_write) {
    if (std::string why = why_not(); !why.empty()) {
      return std::unexpected(Failure{Outcome::kRetry, std::move(why)});
    }
  }
  operation_.task.small_uploads.erase(destination_);
  const Instant began = client_.clock().Now();
  Status step = client_.WriteShard(destination_, operation_.shard.id, std::exchange(points_, {}));
  Resize(std::exchange(bytes_, 0), client_.clock().Now() - began);
  if (!step) return WriteFailure(step.error());
  written_ += count;
  operation_.progress.values_written += count;
  // Waiting afterwards keeps the time short in which the source can change or delete the values.
  step = operation_.shared.written_values.Take(count, operation_.client.stop());
  if (!step) return WriteFailure(step.error());
  return {};
}

}  // namespace almanac::supervisor::copies
