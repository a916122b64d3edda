// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What servers answer to the client library: metadata, JSON, responses, gzip.
#include <string>
#include <string_view>

#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"
#include "fuzz_target.h"
#include "http/gzip.h"
#include "http/url.h"
#include "wire/response_codec.h"

namespace almanac::fuzz {
void RunOne(std::string_view input) {
  Pieces pieces(input);
  const std::uint8_t kind = pieces.Byte();
  http::ClientResponse answer;
  answer.status = (kind & 1) != 0 ? 200 : 503;
  if ((kind & 2) != 0) answer.headers.Add("Content-Encoding", "gzip");
  answer.headers.Add("Almanac-Group", pieces.Text());
  answer.headers.Add("Almanac-Members", pieces.Text());
  answer.body = pieces.Rest();
  (void)client::ParseSnapshot(answer);
  (void)client::GroupOf(answer);
  (void)client::MembersOf(answer);
  (void)client::ErrorTextOf(answer);
  (void)client::ParseStatus(answer.body);
  (void)client::ParseLease(answer.body);
  (void)client::ParseServers(answer.body);
  (void)wire::DecodeResponse(answer.body);
  (void)http::Gunzip(answer.body, limits::kMiB);
  (void)http::ParseRedirect(answer.body, "http");
}

}  // namespace almanac::fuzz
