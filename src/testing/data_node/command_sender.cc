// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/command_sender.h"

#include <utility>

#include "http/message.h"
#include "wire/command_codec.h"
#include "wire/response_codec.h"

namespace almanac::testing {
namespace {

constexpr std::size_t kTriesMax = 11;
constexpr std::chrono::seconds kPause{1};

}  // namespace

void CommandSender::Execute(const model::Command& command, Done done) {
  Try(std::make_shared<Attempt>(Attempt{wire::EncodeCommand(command), 0, std::move(done)}));
}

void CommandSender::Try(const std::shared_ptr<Attempt>& attempt) {
  if (servers_.empty()) {
    return attempt->done(Fail(ErrorCode::kUnavailable, "meta service unavailable"));
  }
  MetaRequest request;
  request.server = servers_[attempt->number % servers_.size()];
  request.method = "POST";
  request.target = "/execute";
  request.body = attempt->bytes;
  request.content_type = "application/octet-stream";
  caller_.Send(std::move(request), [this, attempt](const Result<http::ClientResponse>& answer) {
    OnAnswer(attempt, answer);
  });
}

void CommandSender::OnAnswer(const std::shared_ptr<Attempt>& attempt,
                             const Result<http::ClientResponse>& answer) {
  if (!answer) return TryAgain(attempt, answer.error());
  if (answer->status != 200) {
    return TryAgain(attempt, {ErrorCode::kUnavailable, "meta service returned " +
                                                           std::to_string(answer->status) + " " +
                                                           http::StatusText(answer->status)});
  }
  const auto response = wire::DecodeResponse(answer->body);
  if (!response) return TryAgain(attempt, response.error());
  if (response->error && !response->error->empty()) {
    return attempt->done(Fail(ErrorCode::kRejected, *response->error));
  }
  view_.WhenReached(response->index.value_or(MetaIndex(0)), [attempt] { attempt->done({}); });
}

void CommandSender::TryAgain(const std::shared_ptr<Attempt>& attempt, Error why) {
  if (++attempt->number >= kTriesMax) return attempt->done(std::unexpected(std::move(why)));
  effects_.RunAfter(kPause, [this, attempt] { Try(attempt); });
}

}  // namespace almanac::testing
