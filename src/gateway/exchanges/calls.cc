// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests that pass unchanged, and get one record as their reply.
#include <memory>
#include <optional>
#include <utility>

#include "gateway/exchanges/exchange.h"
#include "influxql/deletes.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

using wire::data_node::RecordType;

/// A longer statement counts as a delete in every database, and so do further names.
constexpr std::size_t kStatementBytesMax = std::size_t{1} << 20U;
constexpr std::size_t kUnorderedDeletesMax = 16;
/// No directory has a longer name.
constexpr std::size_t kDeletedNameBytesMax = 255;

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

/// Nodes send each other only deletes and drops with this request. The asker deletes its own points
/// meanwhile, so it is never withheld. The leader learns of its start and of its end.
class StatementExchange final : public CallExchange {
 public:
  using CallExchange::CallExchange;
  ~StatementExchange() override { Report(); }

  void FromAsker(std::string_view* bytes) override {
    const std::string_view offered = *bytes;
    CallExchange::FromAsker(bytes);
    if (record_.size() <= kStatementBytesMax) {
      record_ += offered.substr(0, offered.size() - bytes->size());
    }
    if (awaits_ == Awaits::kRequest) return;
    const auto request = wire::data_node::DecodeStatementRequest(
        std::exchange(record_, {}).substr(wire::data_node::kRecordHeadBytes));
    database_ = request ? request->database : "";
    if (request && request->statement.starts_with("DROP ")) {
      const auto drop = influxql::ParseDelete(request->statement);
      // The entry that drops a shard records its database.
      if (drop && drop->shard != 0) database_.reset();
      if (drop && !drop->database.empty()) database_ = drop->database;
    }
    Report();
  }

 private:
  void Report() {
    if (!database_) return;
    std::set<std::string>& names = line_.shared.unordered_deletes;
    const bool has_room =
        names.size() < kUnorderedDeletesMax && database_->size() <= kDeletedNameBytesMax;
    names.insert(has_room ? *database_ : "");
  }

  std::string record_;                   ///< Until it has all passed.
  std::optional<std::string> database_;  ///< From then on.
};

/// The gateway answers the leader's order itself.
class OrderExchange final : public CallExchange {
 public:
  using CallExchange::CallExchange;

  void FromAsker(std::string_view* bytes) override {
    if (!line_.TakeRecord(bytes, nullptr)) return;
    if (!line_.shared.take_order) return line_.Refuse({Refusal::kMalformed});
    awaits_ = Awaits::kDelete;
    line_.shared.take_order(line_.framer.message(), [answer = answer_](std::string record) {
      *answer = std::move(record);
    });
  }

  void Resume() override {
    if (awaits_ != Awaits::kDelete || answer_->empty()) return;
    line_.to_asker.Append(*answer_);
    awaits_ = Awaits::kNothing;
  }

 private:
  const std::shared_ptr<std::string> answer_ = std::make_shared<std::string>();
};

class DeliveriesExchange final : public CallExchange {
 public:
  using CallExchange::CallExchange;

  void FromAsker(std::string_view* bytes) override {
    if (!line_.TakeRecord(bytes, nullptr)) return;
    const auto question = wire::DecodeDeliveriesQuestion(line_.framer.message());
    if (!question) return line_.Refuse({Refusal::kMalformed});
    SharedState& shared = line_.shared;
    line_.to_asker.Append(EncodeAnswer(shared.deliveries.Answer(*question, shared.clock.Now())));
    awaits_ = Awaits::kReply;
    line_.ending = Ending::kClose;
  }
};

}  // namespace

std::unique_ptr<Exchange> NewCall(Line& line, std::uint8_t request_type) {
  const auto type = static_cast<RecordType>(request_type);
  if (type == RecordType::kStatement) return std::make_unique<StatementExchange>(line);
  if (type == RecordType::kDeleteOrder) return std::make_unique<OrderExchange>(line);
  if (type == RecordType::kDeliveries) return std::make_unique<DeliveriesExchange>(line);
  return std::make_unique<CallExchange>(line);
}

}  // namespace almanac::gateway
