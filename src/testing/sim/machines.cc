// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// State machines for simulated members.
//
// Layer: testing/sim.
#include "testing/sim/machines.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"

namespace almanac::testing::sim {
namespace {

std::string Encode(Digest digest, std::uint64_t entries) {
  std::string out;
  ByteWriter writer(&out);
  writer.U64(digest.value);
  writer.U64(entries);
  return out;
}

class RecordingCapture final : public consensus::StateCapture {
 public:
  explicit RecordingCapture(std::string bytes) : bytes_(std::move(bytes)) {}
  [[nodiscard]] Status WriteTo(const consensus::ByteSink& sink) const override {
    return sink(bytes_);
  }

 private:
  const std::string bytes_;
};

}  // namespace

void RecordingMachine::OnCommitted(std::span<const consensus::CommittedEntry> batch) {
  for (const consensus::CommittedEntry& entry : batch) {
    digest_ = DigestBuilder()
                  .Add(digest_)
                  .Add(entry.index.value())
                  .Add(entry.term.value())
                  .Add(entry.payload)
                  .Finish();
    ++entries_;
  }
}

std::unique_ptr<consensus::StateCapture> RecordingMachine::TakeSnapshot() {
  return std::make_unique<RecordingCapture>(Encode(digest_, entries_));
}

std::string RecordingMachine::EmptyState() { return Encode({}, 0); }

Status RecordingMachine::RestoreSnapshot(LogIndex /*index*/, Term /*term*/,
                                         const consensus::ByteSource& source) {
  std::string bytes;
  for (;;) {
    const Result<std::string_view> chunk = source();
    if (!chunk) return std::unexpected(chunk.error());
    if (chunk->empty()) break;
    bytes += *chunk;
  }
  ByteReader reader(bytes);
  const Digest digest{reader.U64()};
  const std::uint64_t entries = reader.U64();
  if (!reader.AtEnd()) return Fail(ErrorCode::kCorrupt, "not a recorded state");
  digest_ = digest;
  entries_ = entries;
  return {};
}

void ObservedMachine::OnCommitted(std::span<const consensus::CommittedEntry> batch) {
  CHECK(!batch.empty(), "an empty batch");
  // One by one, so that states are compared at every index however members cut their batches.
  for (const consensus::CommittedEntry& entry : batch) {
    inner_->OnCommitted({&entry, 1});
    events_.on_applied(entry, inner_->digest());
  }
}

Status ObservedMachine::RestoreSnapshot(LogIndex index, Term term,
                                        const consensus::ByteSource& source) {
  Status restored = inner_->RestoreSnapshot(index, term, source);
  if (restored) events_.on_restored(index, inner_->digest());
  return restored;
}

std::optional<consensus::DeferredChange> ObservedMachine::DeferBatch(
    std::span<const consensus::CommittedEntry> batch) {
  if (std::ranges::none_of(batch, events_.is_long, &consensus::CommittedEntry::index))
    return std::nullopt;
  return consensus::DeferredChange{[] { return Status(); }, [this, batch] { OnCommitted(batch); }};
}

std::optional<consensus::DeferredChange> ObservedMachine::DeferRestore(
    LogIndex index, Term term, const consensus::ByteSource& source) {
  if (!events_.is_long(index)) return std::nullopt;
  const auto bytes = std::make_shared<std::string>();
  const auto read = [bytes, source]() -> Status {
    for (;;) {
      const Result<std::string_view> chunk = source();
      if (!chunk) return std::unexpected(chunk.error());
      if (chunk->empty()) return {};
      *bytes += *chunk;
    }
  };
  const auto commit = [this, bytes, index, term] {
    std::string_view rest = *bytes;
    const Status restored = RestoreSnapshot(
        index, term, [&rest]() -> Result<std::string_view> { return std::exchange(rest, {}); });
    CHECK(restored.has_value(), "a snapshot that was read can't be restored");
  };
  return consensus::DeferredChange{read, commit};
}

void ObservedMachine::OnLeadership(const consensus::Leadership& leadership) {
  inner_->OnLeadership(leadership);
  events_.on_leadership(leadership);
}

void ObservedMachine::OnConfiguration(const consensus::Configuration& configuration,
                                      LogIndex index) {
  inner_->OnConfiguration(configuration, index);
  events_.on_configuration(configuration, index);
}

}  // namespace almanac::testing::sim
