// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// How a data node joins, and leaves.
#include <boost/json.hpp>

#include <algorithm>
#include <utility>

#include "http/json.h"
#include "testing/data_node/data_node.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;
namespace json = boost::json;

constexpr std::chrono::seconds kPatience{10};
constexpr std::chrono::milliseconds kLook{100};
constexpr std::chrono::seconds kBetweenRegistrations{1};

DataNodeAnswer JoinFailure(std::string text) {
  return {dn::EncodeAnswer(dn::JoinClusterAnswer{std::nullopt, std::move(text)}), {}};
}

std::string Joined(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& word : words) out += (out.empty() ? "" : " ") + word;
  return out;
}

bool HaveOneInCommon(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

/// The leader that /status names; or why there is none.
Result<std::string> LeaderIn(const Result<http::ClientResponse>& status) {
  if (!status) return std::unexpected(status.error());
  boost::system::error_code error;
  const json::value body = json::parse(status->body, error);
  if (error || !body.is_object()) {
    return Fail(ErrorCode::kCorrupt, error ? error.message() : "no JSON object");
  }
  if (status->status != 200) {
    return Fail(ErrorCode::kUnavailable, http::JsonText(body.as_object(), "error"));
  }
  return http::JsonText(body.as_object(), "leader");
}

}  // namespace

void DataNode::Join(const std::string& message, Answered done) {
  if (script_.join_error) return done(JoinFailure(*script_.join_error));
  auto request = dn::DecodeJoinClusterRequest(message);
  if (!request) return done({});
  const std::vector<std::string>& metas = request->meta_servers;
  if (metas.empty()) return done(JoinFailure("empty meta servers"));
  if (!servers_.empty() && !HaveOneInCommon(servers_, metas)) {
    return done(JoinFailure("already joined to cluster"));
  }
  servers_ = metas;  // Not taken back where it fails later.
  MetaRequest status;
  status.server = metas.front();
  status.target = "/status";
  caller_.Send(std::move(status), [this, request = std::move(*request),
                                   done](const Result<http::ClientResponse>& answer) {
    OnLeaderKnown(request, answer, done);
  });
}

void DataNode::OnLeaderKnown(const dn::JoinClusterRequest& request,
                             const Result<http::ClientResponse>& status, Answered done) {
  const auto leader = LeaderIn(status);
  if (!leader) return done(JoinFailure(leader.error().message));
  if (leader->empty()) {
    return done(JoinFailure("no leader in meta servers: [" + Joined(request.meta_servers) + "]"));
  }
  const Instant deadline = effects_.clock().Now() + kPatience;
  if (request.update) return AwaitOwnId(deadline, std::move(done));
  if (view_.own_id() != NodeId(0)) return AnswerJoined(done);
  Register(deadline, std::move(done));
}

void DataNode::Register(Instant deadline, Answered done) {
  sender_.Execute(model::CreateDataNode{settings_.http_address, settings_.tcp_address},
                  [this, deadline, done = std::move(done)](const Status& created) {
                    if (created) return AnswerJoined(done);
                    if (effects_.clock().Now() >= deadline) {
                      return done(JoinFailure("unable to create data node, timed out: " +
                                              created.error().message));
                    }
                    effects_.RunAfter(kBetweenRegistrations,
                                      [this, deadline, done] { Register(deadline, done); });
                  });
}

void DataNode::AwaitOwnId(Instant deadline, Answered done) {
  if (view_.own_id() != NodeId(0)) return AnswerJoined(done);
  if (effects_.clock().Now() >= deadline) {
    return done(JoinFailure("unable to update data node, timed out: node not found"));
  }
  effects_.RunAfter(kLook,
                    [this, deadline, done = std::move(done)] { AwaitOwnId(deadline, done); });
}

void DataNode::AnswerJoined(const Answered& done) const {
  const dn::NodeInfo self{view_.own_id(), settings_.http_address, settings_.tcp_address};
  done({dn::EncodeAnswer(dn::JoinClusterAnswer{self, std::nullopt}), {}});
}

void DataNode::Leave(Instant deadline, Answered done) {
  if (script_.leave_error) {
    return done(PlainDataNodeAnswer(dn::RecordType::kLeaveCluster, script_.leave_error));
  }
  const bool is_first_look = deadline == Instant::min();
  if (is_first_look) deadline = effects_.clock().Now() + kPatience;
  if (is_first_look || (view_.own_id() != NodeId(0) && effects_.clock().Now() < deadline)) {
    effects_.RunAfter(kLook, [this, deadline, done = std::move(done)] { Leave(deadline, done); });
    return;
  }
  servers_.clear();
  poll_.ForgetSavedList();
  if (const Status saved = disk_.SaveServers({}); !saved) journal_.push_back(saved.error().message);
  DataNodeAnswer answer = PlainDataNodeAnswer(dn::RecordType::kLeaveCluster, std::nullopt);
  answer.after_sent = [this] { Reset(); };
  done(std::move(answer));
}

void DataNode::Reset() {
  store_.Wipe();
  if (const Status purged = writer_.PurgeAll(); !purged) journal_.push_back(purged.error().message);
  view_.Forget();
  poll_.Restart();
  has_left_ = true;
  journal_.emplace_back("left");
}

}  // namespace almanac::testing
