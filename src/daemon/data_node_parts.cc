// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/data_node_parts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/os/socket.h"
#include "model/lookups.h"
#include "server/announcements/secret_marks.h"
#include "supervisor/losses/file_notes.h"
#include "tls/context.h"

namespace almanac::apps {
namespace {

constexpr unsigned kRequestThreads = 16;
constexpr unsigned kCopyThreads = 16;
constexpr unsigned kCallThreads = 16;
constexpr std::size_t kQueueMax = 256;
/// For two comparisons at a time.
constexpr std::size_t kVerificationMemory = std::size_t{64} << 20;

/// The reference waits a second for a data node's port. The kernel accepts a connection at once,
/// but a TLS handshake also needs the node's process, which may be busy.
Duration ConnectTimeoutOf(const server::MetaConfig& config) {
  return std::chrono::seconds(config.data_use_tls ? 4 : 1);
}

/// The HTTP port of a data node may use TLS even if its TCP port does not.
http::ClientTls TlsOf(const server::MetaConfig& config) {
  // Without these two settings, the CA file is not required to exist.
  const bool uses_ca_file = config.data_use_tls || config.https_enabled ||
                            config.https_ca_certificate.empty() ||
                            tls::ClientContext::Load({false, config.https_ca_certificate});
  return {config.data_insecure_tls, uses_ca_file ? config.https_ca_certificate : ""};
}

http::ByteStreamOptions StreamOptions(const server::MetaConfig& config) {
  return {config.data_use_tls, TlsOf(config), ConnectTimeoutOf(config)};
}

bool IsCurrent(const server::Member& member) {
  return member.leadership().leader != RaftId() &&
         member.readability() == server::Member::Readability::kFresh;
}

supervisor::Announced AnnouncedAt(const server::AnnouncementTable& table,
                                  const std::string& address) {
  const auto own = table.Find(address);
  const auto refusal = table.Find(server::RefusalMark(address).tcp_address);
  std::vector<server::Announcement> live;
  if (own) live.push_back(*own);
  if (refusal) live.push_back(*refusal);
  return {.is_live = own.has_value(),
          .is_silent = table.IsSilent(address),
          .was_refused = refusal.has_value(),
          .is_refused = server::SecretUseOf(address, live) == server::SecretUse::kRefused,
          .is_poll_refused = table.Find(server::RefusedPollMark(address).tcp_address).has_value()};
}

Result<datanode::RowTimes> RunStatement(const datanode::NodeObserver& nodes,
                                        const datanode::HandoffProbe& probe,
                                        const model::Node& node, const std::string& database,
                                        const std::string& statement, const std::stop_token& stop) {
  Result<datanode::RowTimes> rows;
  for (const std::string& address : nodes.HttpAddressesOf({node.tcp_address, node.http_address})) {
    rows = probe.RunStatement(address, database, statement, stop);
    if (rows || rows.error().code != ErrorCode::kUnavailable) break;
  }
  return rows;
}

datanode::FileHistory HistoryAt(const store::Store& store, const std::string& address,
                                ShardId shard) {
  const auto cluster = store.view()->cluster;
  const model::Node* node = model::FindDataNode(*cluster, address);
  return node == nullptr ? datanode::FileHistory()
                         : supervisor::HistoryOfFiles(*cluster, node->id, shard);
}

}  // namespace

server::DepartedHosts::Addresses AddressesOf(const std::string& host) {
  server::DepartedHosts::Addresses out;
  const auto found = Resolve(HostPort{host, 0});
  if (!found) return out;
  for (const SocketAddress& address : *found) {
    const auto text = ParseHostPort(address.ToString());
    if (text) out.push_back(text->host);
  }
  return out;
}

Result<std::unique_ptr<http::Client>> MakeDataNodeClient(const server::MetaConfig& config,
                                                         const Clock& clock) {
  http::ClientOptions options;
  options.tls = TlsOf(config);
  options.connect_timeout = ConnectTimeoutOf(config);
  options.name = "data-probe";
  auto client = http::Client::Create(clock, std::move(options));
  // Of the options only that file can be wrong; anything else is the machine's.
  if (!client && client.error().code == ErrorCode::kInvalid) {
    return Annotate(client.error(), "https-ca-certificate");
  }
  return client;
}

DataNodeParts::DataNodeParts(const server::MetaConfig& config, const DataNodeEnvironment& env)
    : pool_("data-request", kRequestThreads, kQueueMax),
      copies_("data-copy", kCopyThreads, kQueueMax),
      calls_("data-call", kCallThreads, kQueueMax),
      client_(env.client),
      dialer_(env.clock, StreamOptions(config)),
      job_dialer_(env.clock, dialer_),
      rpc_(env.clock, dialer_, stop_.get_token()),
      handoff_(env.clock, client_,
               {config.data_use_tls, env.shards.debug_user, env.shards.debug_password}),
      node_calls_(rpc_, handoff_),
      observer_(env.clock, node_calls_,
                [&store = env.store] {
                  return supervisor::AddressesOfDataNodes(*store.view()->cluster);
                }),
      witness_(observer_, std::bind_front(HistoryAt, std::cref(env.store))),
      files_(datanode::Client(env.clock, job_dialer_, stop_.get_token()), witness_,
             {env.shards.merge_read_rate, env.shards.merge_write_rate}),
      verified_files_(rpc_, witness_, {env.shards.verify_rate, env.shards.merge_write_rate},
                      {.shared_bytes = kVerificationMemory}),
      probe_(client_, config.data_use_tls ? "https" : "http", env.clock),
      adopter_({env.store, files_, observer_, env.clock, stop_.get_token()}),
      supervisor_(
          env.shards, 3 * config.election_timeout,
          {.store = env.store,
           .announced = std::bind_front(AnnouncedAt, std::cref(env.announcements)),
           .clock = env.clock,
           .random = env.random,
           .background = env.background,
           .nodes = observer_,
           .copies = files_,
           .paced_copies = verified_files_,
           .disks = supervisor::DiskCalls::Through(rpc_),
           .ping = [this](const std::string& address) { return probe_.Ping(address); },
           .list_deletes = [this](const std::string& address) { return rpc_.ListDeletes(address); },
           .is_current = [&member = env.member] { return IsCurrent(member); },
           .on_round = std::bind_front(&supervisor::Adopter::Observe, &adopter_),
           .is_copy_refused = std::bind_front(&supervisor::Adopter::IsRefused, &adopter_),
           .find_wrong_clocks = env.find_wrong_clocks,
           .is_dns_failing = env.is_dns_failing,
           .send_leader_hint =
               std::bind_front(&datanode::HttpDataNodeProbe::SendLeaderHint, &probe_),
           .run_statement =
               std::bind_front(RunStatement, std::cref(observer_), std::cref(handoff_)),
           .ask_gateway =
               [this](const std::string& address, std::string_view record, Duration patience,
                      const std::stop_token& stop) {
                 return rpc_.With(stop).OrderGateway(address, record, patience);
               },
           .await_polls = env.await_polls,
           .stop = stop_.get_token()}),
      shards_({.store = env.store,
               .rpc = rpc_,
               .nodes = observer_,
               .census = supervisor_.census(),
               .copies = files_,
               .clock = env.clock,
               .stop = stop_.get_token(),
               .grace = std::min<Duration>(supervisor::kCommandGrace, env.shards.move_grace),
               .capacity_percent = env.shards.capacity_percent,
               .connection_probe = connection_probe()}),
      nodes_({env.store, env.member, rpc_, probe_, shards_, calls_, env.clock}),
      held_(
          [this, &store = env.store, &clock = env.clock] {
            return std::make_shared<const Result<supervisor::Inventory>>(
                supervisor::TakeInventory(store, observer_, calls_, clock, stop_.get_token()));
          },
          pool_),
      departed_(
          env.store,
          [this, look_up = env.look_up](
              std::string host, std::function<void(server::DepartedHosts::Addresses)> found) {
            // Where there is no time to look it up, its polls go on as those of others do.
            (void)calls_.Submit([look_up, host = std::move(host), found = std::move(found)] {
              found(look_up(host));
            });
          },
          env.clock) {}

void DataNodeParts::Stop() {
  stop_.request_stop();
  client_.Stop();
  supervisor_.Stop();
  adopter_.Stop();
  pool_.Stop();
  copies_.Stop();
  calls_.Stop();
  job_dialer_.Stop();
}

}  // namespace almanac::apps
