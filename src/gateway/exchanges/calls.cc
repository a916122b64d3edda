// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests that pass unchanged, and get one record as their reply.
#include <chrono>
#include <utility>

#include "gateway/exchanges/exchange.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

/// A longer statement counts as a delete in every database.
constexpr std::size_t kStatementBytesMax = std::size_t{1} << 20U;
/// How long a delete's error waits for the repair to stop, so that its repetition succeeds.
constexpr std::chrono::seconds kRepairStopMax{5};

class CallExchange : public Exchange {
 public:
  using Exchange::Exchange;

  [[nodiscard]] Awaits awaits() const override { return awaits_; }

  void FromAsker(std::string_view* bytes) override {
    if (!line_.TakeRecord(bytes, &line_.ToNode())) return;
    line_.framer.Restart();
    awaits_ = Awaits::kReply;
  }
  void FromNode(std::string_view* bytes) override {
    if (awaits_ != Awaits::kReply) return line_.Refuse({Refusal::kMalformed});
    if (line_.TakeRecord(bytes, &line_.to_asker)) awaits_ = Awaits::kNothing;
  }

 protected:
  Awaits awaits_ = Awaits::kRequest;
};

/// The asker deletes its own points meanwhile, so a delete is never withheld from the node. If it
/// has met a repair, it gets an error in place of the node's reply.
class DeleteExchange final : public CallExchange {
 public:
  using CallExchange::CallExchange;
  ~DeleteExchange() override {
    if (deleted_) line_.shared.deletes.End(*deleted_, line_.shared.clock.Now());
  }

  void FromAsker(std::string_view* bytes) override {
    const std::string_view offered = *bytes;
    CallExchange::FromAsker(bytes);
    if (record_.size() <= kStatementBytesMax) {
      record_ += offered.substr(0, offered.size() - bytes->size());
    }
    if (awaits_ == Awaits::kRequest) return;
    const std::string record = std::exchange(record_, {});
    deleted_ =
        record.size() > kStatementBytesMax
            ? Deleted()
            : ParseDeleted(std::string_view(record).substr(wire::data_node::kRecordHeadBytes));
    const Instant now = line_.shared.clock.Now();
    line_.shared.deletes.Begin(*deleted_, now);
    if (line_.shared.deletes.IsGuarded(*deleted_, now)) stop_by_ = now + kRepairStopMax;
  }

  void FromNode(std::string_view* bytes) override {
    if (!stop_by_ || awaits_ != Awaits::kReply) return CallExchange::FromNode(bytes);
    if (!line_.TakeRecord(bytes, nullptr)) return;
    awaits_ = Awaits::kRepair;
    Resume();
  }

  void Resume() override {
    if (awaits_ != Awaits::kRepair || !deleted_) return;
    const Instant now = line_.shared.clock.Now();
    if (now < stop_by_ && line_.shared.deletes.IsGuarded(*deleted_, now)) return;
    line_.to_asker.Append(RepeatDeleteReply());
    awaits_ = Awaits::kNothing;
  }

 private:
  std::string record_;              ///< Until it has all passed.
  std::optional<Deleted> deleted_;  ///< From then on.
  std::optional<Instant> stop_by_;  ///< Set if the delete has met a repair.
};

}  // namespace

std::unique_ptr<Exchange> NewCall(Line& line, std::uint8_t request_type) {
  if (request_type == kStatementRequestType) return std::make_unique<DeleteExchange>(line);
  return std::make_unique<CallExchange>(line);
}

}  // namespace almanac::gateway
