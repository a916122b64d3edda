// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-gateway: flags, signals, and the effects of src/gateway.
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include <sys/resource.h>
#include <unistd.h>

#include "apps/version.h"
#include "base/go/go_flags.h"
#include "base/journal.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/os/named_file.h"
#include "base/os/posix_file_system.h"
#include "base/os/service_manager.h"
#include "base/random.h"
#include "gateway/rebind.h"
#include "gateway/setup.h"
#include "http/client/environment.h"
#include "http/server/server.h"

namespace almanac {
namespace {

constexpr const char* kUsage =
    R"(Stands in front of a data node's two ports, so that clients and other nodes get
right answers from it, and users only what they were granted.

Usage: influxd-gateway run [flags]
       influxd-gateway bind-address [flags]   prints the node's bind address
       influxd-gateway http-address [flags]   prints that of its HTTP port
       influxd-gateway rebind PORT=OTHER[,PORT=OTHER] PROGRAM [ARGUMENT...]
                    runs a data node, which binds OTHER in place of PORT, so
                    that a gateway can listen on PORT without a redirect
       influxd-gateway version

  -config PATH      the data node's configuration file; its INFLUXDB_* variables
                    apply too (default: the file that influxd would read)
  -hostname NAME    only if influxd is started with this flag
  -listen LIST      where the gateway takes the callers of the TCP port; separate
                    addresses with commas; a bare port means 127.0.0.1 and [::1]
                    (default 8087)
  -node ADDRESS     where the gateway reaches that port (default: the node's
                    bind-address)
  -http-listen LIST where the gateway takes the node's clients (default: it
                    takes none)
  -http-node ADDRESS
                    where it reaches the node's HTTP port (default: the node's
                    [http] bind-address)
  -guard-file PATH  the HTTP port counts as guarded only while this file exists
                    (default: $INFLUXD_GATEWAY_GUARD_FILE, set by the systemd unit)
  -metrics ADDRESS  also serve /metrics here, without TLS and without access to
                    the node
  -meta-servers LIST
                    the meta servers to ask while the node has no list of them,
                    as on an empty disk; separate them with commas (default:
                    $INFLUXD_GATEWAY_META_SERVERS)
  -refusal-socket PATH
                    while this socket exists, ask it to refuse the node's
                    connections to hosts that are off (default:
                    $INFLUXD_GATEWAY_REFUSAL_SOCKET, set by the systemd unit)

The gateway listens only while the node does. See docs/gateway.md.
)";

struct Flags {
  std::string config;
  std::string hostname;
  gateway::AddressFlags addresses;
  std::string metrics;
  std::string meta_servers;
  std::string refusal_socket;
};

std::string Variable(const char* name) {
  const std::string prefix = std::string(name) + "=";
  for (char** each = environ; *each != nullptr; ++each) {
    if (std::string_view(*each).starts_with(prefix)) return *each + prefix.size();
  }
  return "";
}

Result<server::NodeConfig> LoadNodeConfig(const Flags& flags, FileSystem& files) {
  std::string path = flags.config.empty() ? Variable("INFLUXDB_CONFIG_PATH") : flags.config;
  for (const std::string& folder :
       {Variable("HOME") + "/.influxdb", std::string("/etc/influxdb")}) {
    const std::string usual = folder + "/influxdb.conf";
    if (path.empty() && ::access(usual.c_str(), F_OK) == 0) path = usual;
  }
  const Result<std::string> text = path.empty() || path == "/dev/null"
                                       ? ""
                                       : ReadNamedFile(files, path, limits::kTomlFileBytesMax);
  if (!text) return Annotate(text.error(), "-config");
  Result<server::NodeConfig> config = server::ReadNodeConfig(*text, Variable);
  if (!config) return Annotate(config.error(), "configuration " + path);
  if (!flags.hostname.empty()) config->hostname = flags.hostname;
  return config;
}

Result<std::unique_ptr<http::Server>> ServeMetrics(const std::string& address, EventLoop& loop,
                                                   const gateway::Gateway& gateway) {
  if (address.empty()) return nullptr;
  http::ServerOptions options;
  options.address = address;
  options.threads = 1;
  options.connections_max = 64;
  options.body_bytes_max = [](std::string_view /*path*/) { return std::size_t{0}; };
  return http::Server::Listen(options, loop.clock(), [&](std::shared_ptr<http::Exchange> exchange) {
    loop.Post([&gateway, exchange = std::move(exchange)] {
      http::Response response;
      if (exchange->request().path == "/metrics") {
        response.headers.Add("Content-Type", gateway::kMetricsContentType);
        response.body = http::Body(gateway.state().Metrics());
      } else {
        response.status = 404;
      }
      exchange->Respond(std::move(response));
    });
  });
}

/// Returns after SIGINT or SIGTERM. SIGHUP reloads the certificates.
void AwaitStop(const sigset_t& signals, const gateway::GatewayOptions& options) {
  for (int signal = 0; ::sigwait(&signals, &signal) == 0 && signal == SIGHUP;) {
    gateway::ReloadCertificate(options.tls.get());
    gateway::ReloadCertificate(options.clients.tls.get());
  }
}

Status Serve(const Flags& flags, const sigset_t& signals) {
  const SystemClock clock;
  PosixFileSystem files;
  auto options = LoadNodeConfig(flags, files).and_then([&](server::NodeConfig config) {
    return gateway::PrepareGateway(std::move(config), flags.addresses, clock);
  });
  if (!options) return std::unexpected(options.error());
  const auto servers = gateway::ParseServerList(flags.meta_servers);
  if (!servers) return Annotate(servers.error(), "-meta-servers or INFLUXD_GATEWAY_META_SERVERS");
  options->default_servers = *servers;
  options->refusal_socket = flags.refusal_socket;
  options->first_start = SystemRandom().Next() >> 1U;
  // Containers on one host share this id. Without it, no disk counts as shared with another node.
  std::string boot_id = std::to_string(options->first_start);
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot_id;
  options->host = std::hash<std::string>()(boot_id);
  const auto loop = EventLoop::Create(clock);
  if (!loop) return std::unexpected(loop.error());
  http::ClientOptions to_servers;
  to_servers.tls.insecure = options->config.meta_insecure_tls;
  const auto client = http::Client::Create(clock, to_servers);
  if (!client) return std::unexpected(client.error());
  gateway::Gateway gateway(*options, **loop, **client, files);
  const auto metrics = ServeMetrics(flags.metrics, **loop, gateway);
  if (!metrics) return Annotate(metrics.error(), "-metrics");
  log::Info("Gateway starting", {{"version", apps::kVersion},
                                 {"name", options->config.TcpAddress()},
                                 {"node", options->node.address.ToString()},
                                 {"tls", options->config.uses_tls}});
  for (const std::string& leak : options->config.FindLeaks()) {
    log::Warn("The data node's configuration is unsafe", {{"warning", leak}});
  }
  if (options->config.limits_buckets) {
    log::Warn("A query with GROUP BY time() and no lower time bound can silently return nothing",
              {{"advice",
                "remove [coordinator] max-select-buckets on the data node; see "
                "docs/sizing.md#heavy-queries"}});
  }
  if (options->config.has_long_pool()) {
    log::Warn("After the restart of another gateway, queries through this node can return nothing",
              {{"advice", "set [coordinator] pool-max-idle-time = \"2s\" on the data node"}});
  }
  if (const Status started = gateway.clients().Start(); !started) return started;
  (*loop)->Post([&] { gateway.Start(); });
  // By then the gateway listens if the node does, so the service manager may send callers to it.
  (*loop)->RunAt(clock.Now() + std::chrono::milliseconds(200),
                 [] { ServiceManager(Variable("NOTIFY_SOCKET")).Tell("READY=1"); });
  Thread thread("gateway", [&] { (*loop)->Run(); });
  AwaitStop(signals, *options);
  log::Info("Gateway stopping");
  gateway.clients().Stop();
  (*loop)->Stop();
  thread.Join();
  (*client)->Stop();
  return {};
}

int Run(const Flags& flags) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  // Each caller needs two descriptors.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  http::AdoptEnvironment(Variable);
  log::StartQueue();
  const Status served = Serve(flags, signals);
  if (!served) log::Failure("Cannot start", {{"error", served.error().message}});
  log::FlushQueue();
  return served ? 0 : 1;
}

int PrintBindAddress(const Flags& flags, bool is_http) {
  PosixFileSystem files;
  const auto address = LoadNodeConfig(flags, files).and_then([&](const server::NodeConfig& its) {
    if (is_http && !its.http_enabled) return Result<std::string>();
    return gateway::ResolveBindAddress(is_http ? its.http_bind_address : its.bind_address);
  });
  if (!address) {
    log::Failure("Cannot find the node's address", {{"error", address.error().message}});
    return 1;
  }
  std::puts(address->c_str());
  return 0;
}

int Rebind(const std::vector<std::string>& arguments) {
  const auto changes = arguments.size() < 3
                           ? Fail(ErrorCode::kInvalid, "expected PORT=OTHER and a program")
                           : gateway::ParsePortChanges(arguments[1]);
  if (!changes) {
    log::Failure("Wrong usage; see influxd-gateway help", {{"error", changes.error().message}});
    return 2;
  }
  const Status ran = gateway::ExecRebound(*changes, {arguments.begin() + 2, arguments.end()});
  log::Failure("Cannot start the node on another port", {{"error", ran.error().message}});
  return 1;
}

int Main(const std::vector<std::string>& arguments) {
  log::DetectJournal(Variable("JOURNAL_STREAM"));
  log::Configure({});
  std::size_t at = !arguments.empty() && !arguments[0].starts_with('-') ? 1 : 0;
  const std::string command = at == 1 ? arguments[0] : "";
  if (command == "rebind") return Rebind(arguments);
  Flags flags;
  flags.meta_servers = Variable("INFLUXD_GATEWAY_META_SERVERS");
  flags.refusal_socket = Variable("INFLUXD_GATEWAY_REFUSAL_SOCKET");
  flags.addresses.guard_file = Variable("INFLUXD_GATEWAY_GUARD_FILE");
  const Status parsed = GoFlags()
                            .String("config", &flags.config)
                            .String("hostname", &flags.hostname)
                            .String("listen", &flags.addresses.listen)
                            .String("node", &flags.addresses.node)
                            .String("http-listen", &flags.addresses.http_listen)
                            .String("http-node", &flags.addresses.http_node)
                            .String("guard-file", &flags.addresses.guard_file)
                            .String("metrics", &flags.metrics)
                            .String("meta-servers", &flags.meta_servers)
                            .String("refusal-socket", &flags.refusal_socket)
                            .Parse(arguments, &at);
  if (command == "help" || (!parsed && parsed.error().code == ErrorCode::kNotFound)) {
    std::fputs(kUsage, stdout);
    return 0;
  }
  const bool prints_address = command == "bind-address" || command == "http-address";
  if (!parsed || at < arguments.size() ||
      (command != "run" && !prints_address && command != "version")) {
    log::Failure(
        "Wrong usage; see influxd-gateway help",
        {{"error",
          parsed ? "expected run, bind-address, http-address or version with only flags, or rebind"
                 : parsed.error().message}});
    return 2;
  }
  if (command == "run") return Run(flags);
  if (prints_address) return PrintBindAddress(flags, command == "http-address");
  std::printf("influxd-gateway v%s (git: %s %s)\n", apps::kVersion, apps::kBranch, apps::kCommit);
  return 0;
}

}  // namespace
}  // namespace almanac

int main(int argc, char** argv) { return almanac::Main({argv + 1, argv + argc}); }
