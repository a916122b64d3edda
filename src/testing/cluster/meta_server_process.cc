// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/cluster/meta_server_process.h"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <utility>

#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "base/check.h"
#include "base/os/await.h"
#include "testing/cluster/free_port.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::seconds kControlTimeout{2};
constexpr std::chrono::seconds kJoinTimeout{40};
constexpr std::size_t kTailBytes = 2500;

std::string Loopback(std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

/// The test knows whom it has started.
http::ClientOptions ControlOptions() {
  http::ClientOptions options;
  options.tls.insecure = true;
  return options;
}

/// A field of the JSON object in `answer`; null where there is none.
boost::json::value FieldOf(const std::optional<http::ClientResponse>& answer,
                           std::string_view name) {
  if (!answer || answer->status != 200) return nullptr;
  boost::system::error_code error;
  const boost::json::value document = boost::json::parse(answer->body, error);
  if (error || !document.is_object()) return nullptr;
  const boost::json::value* const field = document.as_object().if_contains(name);
  return field == nullptr ? boost::json::value(nullptr) : *field;
}

}  // namespace

bool Eventually(const std::function<bool()>& holds, Duration patience) {
  const SystemClock clock;
  return PollUntil(clock, clock.Now() + patience, std::chrono::milliseconds(5), holds);
}

MetaServerProcess::MetaServerProcess(std::string program, std::string directory,
                                     MetaSettings settings)
    : program_(std::move(program)),
      directory_(std::move(directory)),
      settings_(std::move(settings)),
      http_port_(FreePort()),
      http_(Loopback(http_port_)),
      raft_(Loopback(FreePort())),
      scheme_(settings_.contains("https-enabled") ? "https://" : "http://"),
      client_(std::move(*http::Client::Create(clock_, ControlOptions()))) {}

void MetaServerProcess::WriteConfiguration() const {
  std::ofstream file(directory_ + "/influxdb-meta.conf");
  // The admin service runs, as it does by default; but its default port is one for all.
  file << "hostname = \"127.0.0.1\"\n"
       << "[admin]\nbind-address = \"" << Loopback(0) << "\"\n"
       << "[meta]\n"
       << "dir = \"" << directory_ << "/meta\"\n"
       << "http-bind-address = \"" << http_ << "\"\n"
       << "bind-address = \"" << raft_ << "\"\n";
  file << "bootstrap-delay-elections = 0\n";  // Saves seconds at each start.
  for (const auto& [key, value] : settings_) file << key << " = " << value << "\n";
}

void MetaServerProcess::Start() {
  WriteConfiguration();
  process_ = std::make_unique<Process>(
      std::vector<std::string>{program_, "run", "-config", directory_ + "/influxdb-meta.conf"},
      directory_ + "/log");
}

void MetaServerProcess::Kill() {
  if (process_ != nullptr) process_->Kill();
}

bool MetaServerProcess::Stop() {
  if (!IsRunning()) return true;
  process_->Signal(SIGTERM);
  return process_->WaitEnd(std::chrono::seconds(20)).has_value();
}

std::optional<http::ClientResponse> MetaServerProcess::Ask(const std::string& method,
                                                           const std::string& target,
                                                           Duration patience) const {
  http::ClientRequest request;
  request.method = method;
  request.url = scheme_ + http_ + target;
  request.deadline = clock_.Now() + patience;
  auto response = http::Fetch(*client_, std::move(request));
  if (!response) return std::nullopt;
  return std::move(*response);
}

std::optional<http::ClientResponse> MetaServerProcess::Get(const std::string& target) const {
  return Ask("GET", target, kControlTimeout);
}

std::optional<http::ClientResponse> MetaServerProcess::Post(const std::string& target) const {
  return Ask("POST", target, kJoinTimeout);
}

std::string MetaServerProcess::LeaderItNames() const {
  const boost::json::value leader = FieldOf(Get("/status"), "leader");
  return leader.is_string() ? std::string(leader.as_string()) : std::string();
}

std::size_t MetaServerProcess::PeerCount() const {
  const boost::json::value peers = FieldOf(Get("/status"), "peers");
  return peers.is_array() ? peers.as_array().size() : 0;
}

std::string MetaServerProcess::LogTail() const {
  std::ifstream file(directory_ + "/log");
  std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  if (text.size() > kTailBytes) text.erase(0, text.size() - kTailBytes);
  return text;
}

MetaGroup::MetaGroup(const std::string& program, int size, const MetaSettings& settings)
    : program_(program), settings_(settings) {
  for (int i = 0; i < size; ++i) Add();
}

MetaGroup::~MetaGroup() {
  for (const auto& server : servers_) {
    if (::testing::Test::HasFailure()) {
      std::cerr << "--- " << server->http() << (server->IsRunning() ? " running" : " ended") << "\n"
                << server->LogTail() << "\n";
    }
    server->Kill();
  }
}

MetaSettings MetaGroup::QuickElections() {
  return {{"election-timeout", "\"300ms\""},
          {"heartbeat-timeout", "\"300ms\""},
          {"leader-lease-timeout", "\"150ms\""}};
}

MetaServerProcess& MetaGroup::Add() {
  const std::string directory = directory_.path() + "/server" + std::to_string(servers_.size() + 1);
  CHECK(std::filesystem::create_directory(directory));
  servers_.push_back(std::make_unique<MetaServerProcess>(program_, directory, settings_));
  return *servers_.back();
}

bool MetaGroup::Form() {
  for (const auto& server : servers_) server->Start();
  for (const auto& server : servers_) {
    const auto is_up = [&] {
      const auto status = server->Get("/status");
      return status && status->status == 200;
    };
    if (!Eventually(is_up)) return false;
  }
  for (const auto& server : servers_) {
    std::optional<http::ClientResponse> joined;
    // Where an election cuts it short, again: to join twice is to join once.
    const auto is_answered = [&] {
      joined = servers_[0]->Post("/join?addr=" + server->http());
      return !joined || joined->status != 503;
    };
    if (!Eventually(is_answered) || !joined || joined->status != 200) {
      std::cerr << "join of " << server->http() << ": "
                << (joined ? joined->body : std::string("no answer")) << "\n";
      return false;
    }
  }
  return Eventually([this] {
    return std::all_of(servers_.begin(), servers_.end(),
                       [this](const auto& server) { return server->PeerCount() == size(); });
  });
}

std::vector<std::string> MetaGroup::HttpAddresses() const {
  std::vector<std::string> addresses;
  for (const auto& server : servers_) addresses.push_back(server->http());
  return addresses;
}

std::optional<std::size_t> MetaGroup::AgreedLeader() const {
  std::string agreed;
  for (const auto& server : servers_) {
    if (!server->IsRunning()) continue;
    const std::string named = server->LeaderItNames();
    if (named.empty() || (!agreed.empty() && named != agreed)) return std::nullopt;
    agreed = named;
  }
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i]->raft() == agreed && servers_[i]->IsRunning()) return i;
  }
  return std::nullopt;
}

std::optional<std::size_t> MetaGroup::Leader(Duration patience) {
  std::optional<std::size_t> leader;
  (void)Eventually([&] { return (leader = AgreedLeader()).has_value(); }, patience);
  return leader;
}

}  // namespace almanac::testing
