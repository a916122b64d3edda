// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/meta_server.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include <unistd.h>

#include "base/limits.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/os/dns_check.h"
#include "base/os/posix_file_system.h"
#include "base/os/socket.h"
#include "base/random.h"
#include "daemon/admin_parts.h"
#include "daemon/data_node_parts.h"
#include "daemon/directory_watch.h"
#include "daemon/meta_node.h"
#include "daemon/process_limits.h"
#include "daemon/raft_replicas.h"
#include "daemon/tls_parts.h"
#include "daemon/worker_pools.h"
#include "http/client/client.h"
#include "http/server/server.h"
#include "offline/offline.h"
#include "store/meta_directory.h"
#include "store/node_file.h"
#include "tls/expiry.h"

namespace almanac::apps {
namespace {

/// The Raft secret under each of previous-shared-secrets.
std::vector<std::string> PreviousRaftSecrets(const server::Config& config) {
  std::vector<std::string> secrets;
  server::Config earlier = config;
  for (const std::string& secret : config.meta.previous_shared_secrets) {
    earlier.meta.internal_shared_secret = secret;
    secrets.push_back(earlier.RaftSecret());
  }
  return secrets;
}

constexpr std::chrono::seconds kDrainTimeout{1};
constexpr std::chrono::sys_seconds kNoExpiry = std::chrono::sys_seconds::max();

[[noreturn]] void EndProcess(const Error& error) {
  log::Failure("Fatal Raft error; exiting", {{"error", error.message}});
  log::FlushQueue();
  std::_Exit(1);
}

/// Polls have none, and would hold it for as long as they are held.
constexpr std::size_t kPollBodyBytesMax = 4 * limits::kKiB;

std::size_t BodyBytesMax(std::string_view path) {
  if (path == "/") return kPollBodyBytesMax;
  const bool has_metadata = path == "/execute" || path == "/restore" || path == "/restores";
  return has_metadata ? limits::kExecuteBodyBytesMax : limits::kBodyBytesMax;
}

/// Of a Raft address that a member is about to move to.
Status Probe(const SocketAddress& address) { return ProbeTcp(address, std::chrono::seconds(1)); }

}  // namespace

/// In the order of construction. Members are destroyed in reverse.
struct MetaServer::Parts {
  explicit Parts(const server::Config& server_config) : config(server_config) {}
  /// Whatever was opened of it: no worker and no loop runs while the rest is destroyed.
  ~Parts() { Stop(); }
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  const server::Config config;
  SystemClock clock;
  SystemRandom random;
  PosixFileSystem files;
  TlsParts tls;
  std::atomic<std::chrono::sys_seconds> certificate_expiry{kNoExpiry};
  std::unique_ptr<store::MetaDirectory> directory;
  std::optional<store::NodeFile> node_file;
  std::optional<DirectoryWatch> directory_watch;
  consensus::Measurements measurements;
  WorkerPools pools;
  std::unique_ptr<http::Client> client;
  std::unique_ptr<http::Client> data_client;
  std::unique_ptr<consensus::raft::PeerListener> listener;
  std::optional<RaftReplicas> replicas;
  std::optional<MetaNode> node;
  std::atomic<bool> is_composed{false};  ///< node is there.
  std::unique_ptr<http::Server> http;
  std::unique_ptr<admin::AdminService> admin;  ///< Null: off, or its default port is taken.

  bool stopped = false;

  [[nodiscard]] Status OpenFiles();
  [[nodiscard]] Status OpenNetwork();
  [[nodiscard]] Status Compose(bool single_server, std::string version);
  /// Call after each successful load, so that the metric follows the certificate in use.
  void ReadCertificateExpiry();
  [[nodiscard]] std::optional<std::chrono::sys_seconds> CertificateExpiry() const;
  void Stop();
};

Status MetaServer::Parts::OpenFiles() {
  // Files that root creates there would lock out the server's own user.
  if (::geteuid() == 0 && store::MetaDirectory::IsAnotherUsers(files, config.meta.dir)) {
    return std::unexpected(BelongsToAnother(config.meta.dir, "run"));
  }
  auto opened = store::MetaDirectory::Open(files, config.meta.dir);
  if (!opened) return std::unexpected(opened.error());
  directory = std::move(*opened);
  node_file.emplace(files, directory->path());
  directory_watch.emplace(*directory, pools.own, clock);
  log::Info("Using data dir", {{"path", directory->path()}});
  return {};
}

Status MetaServer::Parts::OpenNetwork() {
  http::ClientOptions calls;
  calls.tls = tls.http;
  auto made = http::Client::Create(clock, std::move(calls));
  if (!made) return std::unexpected(made.error());
  client = std::move(*made);
  auto for_data_nodes = MakeDataNodeClient(config.meta, clock);
  if (!for_data_nodes) return std::unexpected(for_data_nodes.error());
  data_client = std::move(*for_data_nodes);
  auto raft = consensus::raft::PeerListener::Open(config.RaftBindAddress(), config.RaftSecret(),
                                                  clock, random, {tls.server, tls.peers},
                                                  PreviousRaftSecrets(config));
  if (!raft) return Annotate(raft.error(), "listen for peers");
  listener = std::move(*raft);
  log::Info("Listening on TCP",
            {{"addr", server::WithPort(config.RaftBindAddress(), listener->port())},
             {"tls", tls.server != nullptr}});

  http::ServerOptions options;
  options.address = config.meta.http_bind_address;
  options.body_bytes_max = BodyBytesMax;
  options.tls = tls.server;
  options.connections_max = ConnectionsMax();
  auto served =
      http::Server::Listen(options, clock, [this](const std::shared_ptr<http::Exchange>& exchange) {
        if (is_composed.load(std::memory_order_acquire)) {
          node->Handle(exchange);
        } else {
          exchange->Respond(NotOpenYet(exchange->request()));
        }
      });
  if (!served) return Annotate(served.error(), "listen for HTTP");
  http = std::move(*served);
  log::Info("Listening on HTTP",
            {{"addr", server::WithPort(config.meta.http_bind_address, http->local_port())},
             {"https", tls.server != nullptr}});
  return {};
}

void MetaServer::Parts::ReadCertificateExpiry() {
  const auto expiry =
      tls::EarliestExpiry(config.meta.https_certificate, config.meta.https_ca_certificate);
  if (expiry) certificate_expiry.store(*expiry);
}

std::optional<std::chrono::sys_seconds> MetaServer::Parts::CertificateExpiry() const {
  const std::chrono::sys_seconds expiry = certificate_expiry.load();
  if (expiry == kNoExpiry) return std::nullopt;
  return expiry;
}

Status MetaServer::Parts::Compose(bool single_server, std::string version) {
  MetaNodeOptions self;
  self.http_address = server::WithPort(config.AdvertisedHttpAddress(), http->local_port());
  self.raft_address = server::WithPort(config.AdvertisedRaftAddress(), listener->port());
  self.single_server = single_server;
  self.scheme = tls.scheme;
  self.version = std::move(version);
  replicas.emplace(RaftReplicaOptions{directory->raft_path(), config.meta.election_timeout,
                                      config.meta.snapshot_log_bytes, config.meta.tie_breaker},
                   RaftReplicaEnvironment{clock, random, files, pools.raft, pools.names, *listener,
                                          EndProcess, &measurements});
  std::vector<Executor*> loops;
  for (unsigned i = 0; i < http->loop_count(); ++i) loops.push_back(&http->executor(i));
  node.emplace(config, std::move(self),
               MetaNodeEnvironment{
                   .clock = clock,
                   .random = random,
                   .directory = *directory,
                   .node_file = *node_file,
                   .pools = pools,
                   .replicas = *replicas,
                   .peers = *client,
                   .data_nodes = *data_client,
                   .loops = std::move(loops),
                   .open_connections = [this] { return http->open_connections(); },
                   .measurements = measurements,
                   .is_directory_gone = [this] { return directory_watch->is_gone(); },
                   .disk = [this] { return directory_watch->disk(); },
                   .resolve = Resolve,
                   .probe = Probe,
                   .look_up = AddressesOf,
                   .certificate_expiry = [this] { return CertificateExpiry(); },
                   .is_dns_failing = std::bind_front(IsDnsFailing, config.AdvertisedRaftAddress()),
               });
  const Status loaded = node->Load();
  is_composed.store(true, std::memory_order_release);
  return loaded;
}

MetaServer::MetaServer(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

MetaServer::~MetaServer() { Stop(); }

Result<std::unique_ptr<MetaServer>> MetaServer::Open(const server::Config& config,
                                                     bool single_server, std::string version) {
  if (const Status allowed = server::CheckExposure(config); !allowed) {
    return std::unexpected(allowed.error());
  }
  for (const std::string& exposure : server::FindExposures(config)) {
    log::Warn("allow-insecure is set", {{"exposed", exposure}});
  }
  if (const Status enough = CheckFileLimit(); !enough) return std::unexpected(enough.error());
  auto parts = std::make_unique<Parts>(config);
  auto tls = LoadTls(parts->config, parts->clock);
  if (!tls) return std::unexpected(tls.error());
  parts->tls = std::move(*tls);
  if (parts->tls.server != nullptr) parts->ReadCertificateExpiry();
  if (const Status opened = parts->OpenFiles(); !opened) return std::unexpected(opened.error());
  if (const Status listening = parts->OpenNetwork(); !listening)
    return std::unexpected(listening.error());
  if (const Status composed = parts->Compose(single_server, version); !composed) {
    return std::unexpected(composed.error());
  }
  auto admin =
      StartAdmin(AdminEnvironment{parts->config, parts->tls, parts->node->auth(), parts->clock},
                 parts->node->member().options().http_address, version);
  if (!admin) return std::unexpected(admin.error());
  parts->admin = std::move(*admin);
  if (const Status enough = CheckThreadLimit(); !enough) return std::unexpected(enough.error());
  parts->node->Resume();
  return std::unique_ptr<MetaServer>(new MetaServer(std::move(parts)));
}

Result<Duration> MetaServer::Tick() {
  parts_->directory_watch->Tick();
  return parts_->node->Tick();
}

std::optional<std::string> MetaServer::WhyNotUp() const { return parts_->node->WhyNotUp(); }

bool MetaServer::IsStalled() const {
  return parts_->measurements.IsLoopStalled(parts_->clock.Now());
}

void MetaServer::ReloadCertificates() {
  if (parts_->tls.server == nullptr) return;
  const Status reloaded = parts_->tls.server->Reload();
  if (reloaded) {
    parts_->ReadCertificateExpiry();
    WarnOfWrongName(parts_->config, *parts_->tls.server);
    log::Info("Reloaded the certificate", {{"file", parts_->config.meta.https_certificate}});
  } else {
    log::Warn("Cannot reload the certificate; keeping the previous one",
              {{"error", reloaded.error().message}});
  }
}

void MetaServer::Stop() { parts_->Stop(); }

void MetaServer::Parts::Stop() {
  if (std::exchange(stopped, true)) return;
  if (node) node->BeginStop();
  if (admin != nullptr) admin->Stop(clock.Now() + kDrainTimeout);
  if (client != nullptr) client->Stop();
  if (data_client != nullptr) data_client->Stop();
  if (node) node->EndCalls();
  if (http != nullptr) http->Stop(clock.Now() + kDrainTimeout);
  pools.Stop();
}

}  // namespace almanac::apps
