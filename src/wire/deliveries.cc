// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/deliveries.h"

#include "wire/schema/data_node_layouts.h"

namespace almanac::wire {

template <>
struct Layout<DeliveriesQuestion> {
  using T = DeliveriesQuestion;
  static constexpr auto kRows =
      std::tuple{Defaulted(1, "shard", &T::shard), Defaulted(2, "skip", &T::skip),
                 Defaulted(3, "forget", &T::forget)};
};

template <>
struct Layout<DeliveredShard> {
  using T = DeliveredShard;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard), Required(2, "first", &T::first),
                 Required(3, "last", &T::last), Required(4, "points", &T::points),
                 Required(5, "age_nanos", &T::age_nanos)};
};

template <>
struct Layout<DeliveriesAnswer> {
  using T = DeliveriesAnswer;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "shards", &T::shards), Repeated(2, "ids", &T::ids)};
};

std::string EncodeQuestion(const DeliveriesQuestion& question) {
  return data_node::EncodeRequestRecord(data_node::RecordType::kDeliveries, question);
}

std::string EncodeAnswer(const DeliveriesAnswer& answer) {
  return data_node::EncodeRecord(AnswerType(data_node::RecordType::kDeliveries), answer);
}

Result<DeliveriesQuestion> DecodeDeliveriesQuestion(std::string_view message) {
  return data_node::DecodeAs<DeliveriesQuestion>(message, "question about deliveries");
}

Result<DeliveriesAnswer> DecodeDeliveriesAnswer(std::string_view message) {
  return data_node::DecodeAs<DeliveriesAnswer>(message, "answer about deliveries");
}

}  // namespace almanac::wire
