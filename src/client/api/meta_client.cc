// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: its life, and what it says of the metadata as a whole.
//
// Layer: client. The commands are in meta_client_<area>.cc.
#include "almanac/meta_client.h"

#include <memory>
#include <utility>
#include <vector>

#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "client/core.h"
#include "wire/data_codec.h"

namespace almanac {

Expected<std::unique_ptr<MetaClient>> MetaClient::Create(MetaClientOptions options) {
  if (const auto valid = client::CheckOptions(options); !valid) {
    return client::ToClientError(valid.error());
  }
  auto effects = client::MachineEffects(options);
  if (!effects) return client::ToClientError(effects.error());
  return std::make_unique<MetaClient>(
      std::make_unique<client::Core>(std::move(options), std::move(*effects)));
}

MetaClient::MetaClient(std::unique_ptr<client::Core> core) : core_(std::move(core)) {}

MetaClient::~MetaClient() {
  // The threads of one that a fork() copied are the parent's, and its locks may be held by them.
  if (core_->is_inherited()) {
    static auto& kept = *new std::vector<std::unique_ptr<client::Core>>();
    kept.push_back(std::move(core_));
  } else {
    Close();
  }
}

Expected<void> MetaClient::Open(Timeout timeout) { return core_->Open(timeout); }

void MetaClient::Close() {
  if (!core_->is_inherited()) core_->Close();
}

Metadata MetaClient::metadata() const { return core_->metadata(); }

const Metadata& MetaClient::Reader::Get() {
  const std::uint64_t version = core_.cell().version();
  if (version != version_) {
    metadata_ = core_.metadata();
    version_ = version;
  }
  return metadata_;
}

Expected<Metadata> MetaClient::ReadConsistent(Timeout timeout) {
  return core_->ReadConsistent(core_->DeadlineOf(timeout));
}

Expected<std::uint64_t> MetaClient::Barrier(Timeout timeout) {
  const auto metadata = ReadConsistent(timeout);
  if (!metadata) return metadata.error();
  return metadata->index();
}

Expected<Metadata> MetaClient::WaitForIndex(std::uint64_t index, Timeout timeout) {
  return WaitForIndexOrStop(index, {}, timeout);
}

Expected<Metadata> MetaClient::WaitForIndexOrStop(std::uint64_t index, const std::stop_token& stop,
                                                  Timeout timeout) {
  return core_->Await(
      [&](const model::Cluster& cluster) { return cluster.index().value() >= index; },
      core_->DeadlineOf(timeout), stop);
}

Expected<Metadata> MetaClient::WaitForChange(const Metadata& seen, Timeout timeout) {
  return WaitForChangeOrStop(seen, {}, timeout);
}

Expected<Metadata> MetaClient::WaitForChangeOrStop(const Metadata& seen,
                                                   const std::stop_token& stop, Timeout timeout) {
  return core_->Await(
      [&](const model::Cluster& cluster) {
        return cluster.index() > seen.cluster()->index() ||
               cluster.group_id() != seen.cluster()->group_id();
      },
      core_->DeadlineOf(timeout), stop);
}

Freshness MetaClient::freshness() const { return core_->freshness(); }

std::uint64_t MetaClient::node_id() const {
  const std::string address = core_->own_tcp_address();
  if (address.empty()) return 0;
  const Metadata now = metadata();
  const NodeView self = now.DataNodeByTcpAddress(address);
  return self ? self.id() : 0;
}

std::string MetaClient::own_tcp_address() const { return core_->own_tcp_address(); }

void MetaClient::SetOwnTcpAddress(std::string address) {
  core_->SetOwnTcpAddress(std::move(address));
}

std::vector<std::string> MetaClient::meta_servers() const { return core_->servers().All(); }

void MetaClient::SetMetaServers(std::vector<std::string> servers) {
  core_->servers().SetTold(std::move(servers));
}

Expected<void> MetaClient::SetData(std::string_view encoded, Timeout timeout) {
  auto state = wire::DecodeData(encoded);
  if (!state) return ClientError{ClientErrorCode::kInvalid, state.error().message};
  // Encode() of what such a client has would take all passwords away.
  const bool is_without_hashes = state->users.ForEachUntil(
      [&](model::Ordinal, const model::User& user) { return user.hash.empty(); });
  if (core_->is_user() && is_without_hashes) {
    return ClientError{ClientErrorCode::kInvalid,
                       "the metadata has no password hashes; servers send them only to clients "
                       "that use internal-shared-secret"};
  }
  return client::RunCommand(
      *core_, model::SetData{std::make_shared<const model::PublicState>(std::move(*state))},
      timeout);
}

}  // namespace almanac
