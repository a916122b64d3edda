// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/merge/merge_pass.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/merge/shard_join.h"
#include "wire/point_codec.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;

constexpr std::size_t kWriteBatchPointsMax = 5000;
constexpr std::size_t kWriteBatchBytesMax = std::size_t{1} << 20;

/// The gaps of the first look, as hashes. A collision at worst writes a value that the second look
/// found to be needed.
class GapMemory {
 public:
  explicit GapMemory(std::size_t capacity) : capacity_(capacity) {}

  void Add(const dn::ValueChunk& chunk, std::size_t at) {
    const std::int64_t time = chunk.times[at];
    span_ = count_ == 0 ? dn::TimeSpan{time, time}
                        : dn::TimeSpan{std::min(span_.first, time), std::max(span_.last, time)};
    if (++count_ <= capacity_) fingerprints_.push_back(FingerprintOf(chunk, at));
  }

  /// Call before each further look.
  void BeginLook() {
    std::ranges::sort(fingerprints_);
    column_number_ = 0;
  }

  /// Whether the first look saw this gap too. A value that differs must also be unchanged at the
  /// source, because a client may be overwriting it on both sides.
  [[nodiscard]] bool Confirms(const dn::ValueChunk& chunk, std::size_t at, ValueGap gap) {
    if (count_ > capacity_) return true;
    const Fingerprint seen = FingerprintOf(chunk, at);
    return gap == ValueGap::kMissing
               ? std::ranges::binary_search(fingerprints_, seen.first, {}, &Fingerprint::first)
               : std::ranges::binary_search(fingerprints_, seen);
  }

  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] dn::TimeSpan span() const { return span_; }

 private:
  /// Of the column and time, and of the value.
  using Fingerprint = std::pair<std::uint64_t, std::uint64_t>;

  [[nodiscard]] Fingerprint FingerprintOf(const dn::ValueChunk& chunk, std::size_t at) {
    const std::hash<std::string> hash;
    if (std::exchange(column_number_, chunk.column_number) != chunk.column_number) {
      std::string name = chunk.column.measurement + '\0' + chunk.column.field;
      for (const auto& [key, value] : chunk.column.tags) {
        name.append(1, '\0').append(key).append(1, '\0').append(value);
      }
      column_hash_ = hash(name);
    }
    return {column_hash_ + static_cast<std::uint64_t>(chunk.times[at]),
            chunk.type == dn::ValueType::kString ? hash(chunk.strings[at]) : chunk.numbers[at]};
  }

  const std::size_t capacity_;
  std::vector<Fingerprint> fingerprints_;
  std::uint64_t count_ = 0;
  dn::TimeSpan span_;
  std::uint64_t column_number_ = 0;
  std::uint64_t column_hash_ = 0;
};

/// The newest 64th of the span, the rest of the newest eighth, and the remainder.
std::vector<dn::TimeSpan> NewestFirst(dn::TimeSpan span) {
  const auto last = static_cast<std::uint64_t>(span.last);
  const std::uint64_t width = last - static_cast<std::uint64_t>(span.first);
  if (width < 64) return {span};
  const auto near = static_cast<std::int64_t>(last - width / 64);
  const auto far = static_cast<std::int64_t>(last - width / 8);
  return {{near + 1, span.last}, {far + 1, near}, {span.first, far}};
}

class MergePass {
 public:
  MergePass(const MergeEnvironment& environment, const CopyPair& copies, MergeMode mode,
            const MergeTuning& tuning)
      : environment_(environment),
        mode_(mode),
        tuning_(tuning),
        source_(environment, copies, copies.source),
        destination_(environment, copies, copies.destination),
        gaps_(tuning.remembered_gaps_max) {}

  /// kNotFound: the source does not list the shard.
  [[nodiscard]] Status Run(MergeReport* report) {
    const auto counts = Look({}, [this](const dn::ValueChunk& chunk, std::size_t at, ValueGap gap) {
      if (IsWanted(gap)) gaps_.Add(chunk, at);
      return Status();
    });
    // A reserved tag key also disturbs the order of columns, and is the better explanation.
    if (counts || counts.error().code == ErrorCode::kPrecondition) {
      if (Status names = CheckNames(); !names) return names;
    }
    if (!counts) return tl::unexpected(counts.error());
    report->is_destination_listed = destination_.is_listed();
    report->source_values = counts->source_values;
    report->only_in_source = counts->only_in_source;
    report->only_in_destination = counts->only_in_destination;
    report->differing = counts->differing;
    if (gaps_.count() == 0) return {};
    Status step =
        datanode::PauseUnlessStopped(environment_.clock, tuning_.settle_time, environment_.stop);
    const bool is_large = gaps_.count() >= tuning_.newest_first_gaps_min;
    for (const dn::TimeSpan span :
         is_large ? NewestFirst(gaps_.span()) : std::vector{gaps_.span()}) {
      if (step) step = FillGaps(span);
    }
    report->written = written_;
    if (mode_ == MergeMode::kCompareOnly) {
      report->only_in_source = still_missing_;
      report->differing = still_differing_;
    }
    return step;
  }

 private:
  [[nodiscard]] bool IsWanted(ValueGap gap) const {
    return mode_ != MergeMode::kAddMissing || gap == ValueGap::kMissing;
  }

  [[nodiscard]] Status CheckNames() const {
    if (Status names = source_.CheckNames(); !names) return names;
    return destination_.is_listed() ? destination_.CheckNames() : Status();
  }

  [[nodiscard]] Result<JoinCounts> Look(dn::TimeSpan span, const GapVisitor& visit) {
    for (ShardCopy* copy : {&destination_, &source_}) {
      if (const Status begun = copy->BeginRead(span); !begun) return tl::unexpected(begun.error());
    }
    return JoinCopies([this] { return NextOfSource(); }, [this] { return destination_.Next(); },
                      visit);
  }

  [[nodiscard]] Result<const dn::ValueChunk*> NextOfSource() {
    auto chunk = source_.Next();
    if (!source_.is_listed()) return Fail(ErrorCode::kNotFound, "");
    if (chunk && *chunk != nullptr) environment_.progress.values_compared += (*chunk)->times.size();
    return chunk;
  }

  /// The second look.
  [[nodiscard]] Status FillGaps(dn::TimeSpan span) {
    gaps_.BeginLook();
    encoder_.reset();
    const auto counts =
        Look(span, [this](const dn::ValueChunk& chunk, std::size_t at, ValueGap gap) {
          if (!IsWanted(gap) || !gaps_.Confirms(chunk, at, gap)) return Status();
          ++(gap == ValueGap::kMissing ? still_missing_ : still_differing_);
          return mode_ == MergeMode::kCompareOnly ? Status() : Queue(chunk, at);
        });
    if (!counts) return tl::unexpected(counts.error());
    return Flush();
  }

  [[nodiscard]] Status Queue(const dn::ValueChunk& chunk, std::size_t at) {
    if (!encoder_ || encoded_column_ != chunk.column_number) {
      auto encoder = dn::PointEncoder::For(chunk.column);
      if (!encoder) return tl::unexpected(encoder.error());
      encoder_ = std::make_unique<dn::PointEncoder>(std::move(*encoder));
      encoded_column_ = chunk.column_number;
    }
    auto point = encoder_->Encode(chunk, at);
    if (!point) return tl::unexpected(point.error());
    batch_bytes_ += point->size();
    batch_.push_back(std::move(*point));
    // A batch waits for the throttle while its values age, so it holds at most a second's worth.
    const bool is_full = batch_.size() == kWriteBatchPointsMax ||
                         batch_.size() == environment_.written_values.units_per_second() ||
                         batch_bytes_ >= kWriteBatchBytesMax;
    return is_full ? Flush() : Status();
  }

  [[nodiscard]] Status Flush() {
    if (batch_.empty()) return {};
    const std::size_t count = batch_.size();
    batch_bytes_ = 0;
    Status sent = destination_.Write(std::exchange(batch_, {}));
    if (sent) written_ += count;
    return sent;
  }

  const MergeEnvironment& environment_;
  const MergeMode mode_;
  const MergeTuning& tuning_;
  ShardCopy source_;
  ShardCopy destination_;
  GapMemory gaps_;
  std::unique_ptr<dn::PointEncoder> encoder_;
  std::uint64_t encoded_column_ = 0;
  std::vector<std::string> batch_;
  std::size_t batch_bytes_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t still_missing_ = 0;  ///< At the second look, like the next.
  std::uint64_t still_differing_ = 0;
};

MergeOutcome MergeOutcomeOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kClosed:
      return MergeOutcome::kStopped;
    case ErrorCode::kNotFound:
      return MergeOutcome::kSourceUnlisted;
    case ErrorCode::kInvalid:
    case ErrorCode::kPrecondition:
    case ErrorCode::kCorrupt:
      return MergeOutcome::kRefused;
    default:
      return MergeOutcome::kRetry;
  }
}

}  // namespace

MergeReport RunMergePass(const MergeEnvironment& environment, const CopyPair& copies,
                         MergeMode mode, const MergeTuning& tuning) {
  MergeReport report;
  // A copy always equals itself, which proves nothing; and a node drops a write without these
  // names.
  if (copies.source == copies.destination || copies.database.empty() || copies.policy.empty()) {
    report.outcome = MergeOutcome::kRefused;
    report.reason = "a merge needs two different nodes, a database and a retention policy";
    return report;
  }
  const Status done = MergePass(environment, copies, mode, tuning).Run(&report);
  report.outcome = done ? MergeOutcome::kDone : MergeOutcomeOf(done.error().code);
  if (report.outcome == MergeOutcome::kSourceUnlisted) {
    report.reason = copies.source + " does not list shard " + std::to_string(copies.shard.value()) +
                    ": the copy was never written or failed to open";
  } else if (!done) {
    report.reason = done.error().message;
  }
  return report;
}

}  // namespace almanac::server
