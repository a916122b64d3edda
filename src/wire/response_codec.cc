// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/response_codec.h"

#include <tuple>

#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Layout<Response> {
  using T = Response;
  static constexpr auto kRows = std::tuple{
      Required(1, "OK", &T::ok), Optional(2, "Error", &T::error), Optional(3, "Index", &T::index)};
};

Response ResponseOf(const model::Outcome& outcome, MetaIndex index) {
  Response response;
  if (outcome.ok()) {
    response.index = index;
  } else {
    response.error = outcome.error;
  }
  return response;
}

std::string EncodeResponse(const Response& response) {
  BackwardWriter out(64);
  EncodeMessage(response, out);
  return out.str();
}

Result<Response> DecodeResponse(std::string_view bytes) {
  DecodeScope scope;
  Response response;
  if (!DecodeMessage(bytes, scope, &response)) {
    return Fail(ErrorCode::kCorrupt, "response: " + scope.path + scope.error);
  }
  return response;
}

}  // namespace almanac::wire
