// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/delete_orders.h"

#include "wire/schema/data_node_layouts.h"

namespace almanac::wire {

template <>
struct Value<DeleteStep> : Varint<DeleteStep> {};

template <>
struct Layout<OrderedShard> {
  using T = OrderedShard;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "policy", &T::policy),
                 Defaulted(3, "has_copy", &T::has_copy)};
};

template <>
struct Layout<DeleteOrder> {
  using T = DeleteOrder;
  static constexpr auto kRows =
      std::tuple{Required(1, "session", &T::session),      Required(2, "step", &T::step),
                 Defaulted(3, "request", &T::request),     Defaulted(4, "database", &T::database),
                 Defaulted(5, "statement", &T::statement), Repeated(6, "shards", &T::shards),
                 Repeated(7, "ports", &T::ports)};
};

template <>
struct Layout<DeleteAnswer> {
  using T = DeleteAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "is_done", &T::is_done), Defaulted(2, "problem", &T::problem),
                 Repeated(3, "written", &T::written), Defaulted(4, "is_holding", &T::is_holding)};
};

std::string EncodeOrder(const DeleteOrder& order) {
  return data_node::EncodeRequestRecord(data_node::RecordType::kDeleteOrder, order);
}

std::string EncodeAnswer(const DeleteAnswer& answer) {
  return data_node::EncodeRecord(AnswerType(data_node::RecordType::kDeleteOrder), answer);
}

Result<DeleteOrder> DecodeOrder(std::string_view message) {
  return data_node::DecodeAs<DeleteOrder>(message, "order");
}

Result<DeleteAnswer> DecodeAnswer(std::string_view message) {
  return data_node::DecodeAs<DeleteAnswer>(message, "answer to an order");
}

}  // namespace almanac::wire
