// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/server_list.h"

#include <algorithm>
#include <utility>

#include "http/url.h"

namespace almanac::client {
namespace {

/// Far more than any group has.
constexpr std::size_t kMembersMax = 64;

/// The well-formed addresses of a list with commas.
std::vector<std::string> SplitAddresses(std::string_view list) {
  std::vector<std::string> addresses;
  while (!list.empty() && addresses.size() < kMembersMax) {
    const std::size_t comma = std::min(list.find(','), list.size());
    const std::string_view address = list.substr(0, comma);
    if (http::ParseHostPort(address)) AddNew(addresses, {std::string(address)});
    list.remove_prefix(std::min(comma + 1, list.size()));
  }
  return addresses;
}

}  // namespace

void AddNew(std::vector<std::string>& list, const std::vector<std::string>& more) {
  for (const std::string& address : more) {
    if (std::find(list.begin(), list.end(), address) == list.end()) list.push_back(address);
  }
}

std::vector<std::string> ServerList::NamedLocked(const model::GroupId& group) const {
  for (const Named* named : {&named_, &named_elsewhere_}) {
    if (named->group == group) return named->addresses;
  }
  return {};
}

std::vector<std::string> ServerList::Members() const {
  const ClusterPtr cluster = cell_.Load();
  std::vector<std::string> listed;
  for (const model::Node& node : cluster->public_state().meta_nodes->nodes) {
    if (!node.http_address.empty()) listed.push_back(node.http_address);
  }
  if (cluster->group_id() == model::GroupId{}) return listed;
  const std::lock_guard lock(mutex_);
  const std::vector<std::string> named = NamedLocked(cluster->group_id());
  // A server that lags names whoever has left since.
  std::vector<std::string> both;
  for (const std::string& address : named) {
    if (std::find(listed.begin(), listed.end(), address) != listed.end()) both.push_back(address);
  }
  return both.empty() ? named : both;
}

model::GroupId ServerList::OurGroup() const { return cell_.Load()->group_id(); }

bool ServerList::KnowsGroup() const { return OurGroup() != model::GroupId{}; }

bool ServerList::IsOurGroup(const model::GroupId& group) const { return OurGroup() == group; }

bool ServerList::IsRecovered(MetaIndex index) const {
  return index.value() >= cell_.Load()->index().value() + kRecoveryGapMin;
}

bool ServerList::IsMember(std::string_view address) const {
  const std::vector<std::string> members = Members();
  return std::find(members.begin(), members.end(), address) != members.end();
}

void ServerList::LearnMembers(const model::GroupId& group, std::string_view list) {
  std::vector<std::string> addresses = SplitAddresses(list);
  if (group == model::GroupId{} || addresses.empty()) return;
  const model::GroupId ours = cell_.Load()->group_id();
  const bool is_ours = group == ours;
  const std::lock_guard lock(mutex_);
  if (!is_ours && named_elsewhere_.group == ours) named_ = named_elsewhere_;
  (is_ours ? named_ : named_elsewhere_) = Named{group, std::move(addresses)};
}

std::vector<std::string> ServerList::All() const {
  std::vector<std::string> all;
  AddNew(all, Members());
  const model::GroupId group = cell_.Load()->group_id();
  const std::lock_guard lock(mutex_);
  if (group != model::GroupId{}) AddNew(all, NamedLocked(group));
  // Once members are known, what was saved about them is over: an address may have gone to others.
  if (all.empty()) AddNew(all, saved_);
  AddNew(all, told_);
  return all;
}

bool ServerList::Knows(std::string_view address) const {
  const std::vector<std::string> all = All();
  return std::find(all.begin(), all.end(), address) != all.end();
}

void ServerList::SetTold(std::vector<std::string> told) {
  const std::lock_guard lock(mutex_);
  told_ = std::move(told);
}

void ServerList::SetSaved(std::vector<std::string> saved) {
  const std::lock_guard lock(mutex_);
  saved_ = std::move(saved);
}

std::string ServerList::leader() const {
  const std::lock_guard lock(mutex_);
  return leader_;
}

void ServerList::SetLeader(std::string address) {
  const std::lock_guard lock(mutex_);
  leader_ = std::move(address);
}

void ServerList::ForgetLeader(std::string_view address) {
  const std::lock_guard lock(mutex_);
  if (leader_ == address) leader_.clear();
}

}  // namespace almanac::client
