// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/job_parameters.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "base/limits.h"
#include "base/numbers.h"
#include "model/lookups.h"
#include "model/placement/placement.h"

namespace almanac::server::routes {
namespace {

/// Of the moves, refusals or tasks in one response.
constexpr std::size_t kListedByDefault = 100;
constexpr std::size_t kListedMax = 10'000;
/// Several times what the labels of one node can take.
constexpr std::size_t kLabelJsonBytesMax = std::size_t{64} * 1024;
/// Of a bad value that an error repeats.
constexpr std::size_t kEchoedBytesMax = 300;

std::string Echo(const std::string& text) { return "\"" + text.substr(0, kEchoedBytesMax) + "\""; }

/// Null for anything that is not JSON.
boost::json::value ParseLabelJson(std::string_view text) {
  boost::json::error_code error;
  return boost::json::parse(text, error);
}

bool IsLabelText(std::string_view text) {
  return !text.empty() && text.size() <= model::kLabelBytesMax;
}

}  // namespace

JobParameters::JobParameters(CallPtr call)
    : call_(std::move(call)), cluster_(call_->context().store.view()->cluster) {}

void JobParameters::Reject(std::string message) {
  if (!error_) error_ = std::move(message);
}

bool JobParameters::Flag(std::string_view name) {
  const std::string text = call_->Parameter(name);
  if (Has(name) && text != "true" && text != "false") {
    Reject("'" + std::string(name) + "' must be true or false, not " + Echo(text));
  }
  return text == "true";
}

std::uint64_t JobParameters::Number(std::string_view name) {
  const std::string text = call_->Parameter(name);
  const auto number = ParseUnsigned(text);
  if (!number) {
    Reject("'" + std::string(name) +
           (text.empty() ? "' is a required parameter" : "' must be a number, not " + Echo(text)));
  }
  return number.value_or(0);
}

ShardId JobParameters::Shard() {
  const ShardId id(Number("shard"));
  if (!model::FindShard(*cluster_, id)) {
    Reject("shard " + std::to_string(id.value()) + " does not exist; see `show-shards`");
  }
  return id;
}

NodeId JobParameters::Node(std::string_view name) {
  const std::string text = call_->Parameter(name);
  const auto number = ParseUnsigned(text);
  const model::Node* node = number ? model::FindDataNode(cluster_->public_state(), NodeId(*number))
                                   : model::FindDataNode(*cluster_, text);
  if (node != nullptr && !text.empty()) return node->id;
  Reject(text.empty() ? "'" + std::string(name) + "' is a required parameter"
                      : "no data node has the TCP address or id " + Echo(text) + "; see `show`");
  return {};
}

std::size_t JobParameters::Limit() {
  const std::uint64_t limit = Has("limit") ? Number("limit") : kListedByDefault;
  if (limit > kListedMax) Reject("'limit' must be at most " + std::to_string(kListedMax));
  return limit;
}

std::string JobParameters::RequestId() {
  std::string id = call_->Parameter("request");
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (id.size() > limits::kRequestNameBytesMax || !std::ranges::all_of(id, is_visible)) {
    Reject("'request' must be at most " + std::to_string(limits::kRequestNameBytesMax) +
           " ASCII characters, without spaces");
  }
  return id;
}

bool JobParameters::Accept() {
  if (!call_->context().member.leadership().is_serving) {
    call_->RedirectToLeader();
    return false;
  }
  if (error_) call_->Fail(400, *error_);
  return !error_;
}

void FailJobRequest(const CallPtr& call, const Error& error) {
  if (error.code == ErrorCode::kPrecondition || error.code == ErrorCode::kRejected) {
    return call->Fail(409, error.message);
  }
  call->Fail(error);
}

Result<model::SetNodeLabels> ParseLabelChange(std::string_view set, std::string_view remove) {
  const auto invalid = [](const std::string& form) {
    return Fail(ErrorCode::kInvalid, "labels must be a JSON " + form + ", with 1 to " +
                                         std::to_string(model::kLabelBytesMax) +
                                         " bytes in each string");
  };
  if (set.size() + remove.size() > kLabelJsonBytesMax) {
    return Fail(ErrorCode::kInvalid,
                "the labels exceed " + std::to_string(kLabelJsonBytesMax) + " bytes");
  }
  model::SetNodeLabels change;
  const std::string object_form = R"(object such as {"az":"east"})";
  const boost::json::value labels = ParseLabelJson(set.empty() ? "{}" : set);
  if (!labels.is_object()) return invalid(object_form);
  for (const auto& label : labels.get_object()) {
    const boost::json::string* value = label.value().if_string();
    if (value == nullptr || !IsLabelText(label.key()) || !IsLabelText(*value)) {
      return invalid(object_form);
    }
    change.set.push_back({std::string(label.key()), std::string(*value)});
  }
  const std::string array_form = R"(array of keys such as ["az"])";
  const boost::json::value keys = ParseLabelJson(remove.empty() ? "[]" : remove);
  if (!keys.is_array()) return invalid(array_form);
  for (const boost::json::value& key : keys.get_array()) {
    if (!key.is_string() || !IsLabelText(key.get_string())) return invalid(array_form);
    change.remove.emplace_back(key.get_string());
  }
  return change;
}

}  // namespace almanac::server::routes
