// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A program written against the headers of release 3d93657. It calls every public function, except
// those marked for the library's own use. It stands for users' programs: if it stops compiling or
// passing, fix the library and leave this file as it is.
//
//   released_client calls DIRECTORY SERVER UNJOINED_SERVER
//   released_client saved DIRECTORY [SERVER]      prints the metadata that the client opens with
//
// Layer: tests/compat.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <source_location>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "almanac/authorization.h"
#include "almanac/client_io.h"
#include "almanac/error.h"
#include "almanac/logging.h"
#include "almanac/meta_client.h"
#include "almanac/metadata.h"
#include "almanac/options.h"

namespace {

using almanac::ClientErrorCode;
using almanac::MetaClient;
using almanac::Metadata;
using almanac::Privilege;
using std::chrono::hours;
using std::chrono::seconds;
using Place = std::source_location;

constexpr almanac::UnixNanos kDay = 86'400'000'000'000;
// Nothing listens at these addresses.
constexpr const char* kDataHttp = "127.0.91.1:1";
constexpr const char* kDataTcp = "127.0.91.1:2";

void Require(bool holds, std::string_view why = "", Place place = Place::current()) {
  if (holds) return;
  std::cerr << "released_client.cc:" << place.line() << ": failed " << why << "\n";
  std::_Exit(1);
}

template <typename T>
T Must(almanac::Expected<T> result, Place place = Place::current()) {
  Require(result.has_value(), result ? "" : result.error().message, place);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

template <typename T>
bool FailsWith(const almanac::Expected<T>& result, ClientErrorCode code) {
  return !result && result.error().code == code;
}

void UseErrors() {
  const almanac::ClientError error{ClientErrorCode::kNotFound, "text"};
  Require(error.is_refusal() && error != almanac::ClientError{});
  for (const auto code :
       {ClientErrorCode::kInvalid, ClientErrorCode::kUnauthorized, ClientErrorCode::kExists,
        ClientErrorCode::kRejected, ClientErrorCode::kClosed, ClientErrorCode::kInternal,
        ClientErrorCode::kUnavailable, ClientErrorCode::kTimeout,
        ClientErrorCode::kNotYetVisible}) {
    Require(!almanac::Name(code).empty());
  }
  Require(almanac::Name(ClientErrorCode::kUnknownOutcome) == "unknown_outcome");
  almanac::Expected<std::string> text(std::string("a"));
  Require(text.value() == *text && text->size() == 1);
  Require(std::as_const(text).value() == *std::as_const(text) && !std::as_const(text)->empty());
  Require(almanac::Timeout(seconds(1)).Or(seconds(2)) == seconds(1));
}

void UseServers(MetaClient& client, const std::string& server) {
  Must(client.Ping(true));
  const almanac::MetaServerStatus status = Must(client.Status());
  const std::string& raft = status.raft_address;
  Require(status.node_type == "meta" && status.http_address == server);
  Require(status.leader == raft && status.peers.size() == 1);
  Require(Must(client.ShowCluster()).find(server) != std::string::npos);
  client.SetMetaServers({server});
  Require(client.meta_servers() == std::vector{server});
  const almanac::Freshness fresh = client.freshness();
  Require(fresh.is_open && !fresh.is_from_disk && !fresh.is_marked_stale && fresh.resets == 0);
  Require(fresh.age < hours(1) && fresh.last_error.empty());

  const Metadata now = Must(client.ReadConsistent());
  Require(Must(client.Barrier()) >= now.index() && now.term() > 0 && now.cluster_id() != 0);
  Require(now.group().size() == 32 && now.IsSameHistoryAs(client.metadata()));
  Require(Metadata().index() == 0 && now.meta_node_count() == 1);
  Require(now.MetaNode(now.meta_node(0).id()).http_address() == server);
  Require(now.MetaNodeByHttpAddress(server).tcp_address() == raft);
  Require(Must(client.SetMetaNode(server, raft))->http_address() == server);
}

void UseDataNodes(MetaClient& client) {
  const std::uint64_t id = Must(client.CreateDataNode("127.0.91.1:3", "127.0.91.1:4")).view.id();
  Must(client.UpdateDataNode(id, kDataHttp, kDataTcp));
  client.SetOwnTcpAddress(kDataTcp);
  Require(client.own_tcp_address() == kDataTcp && client.node_id() == id);
  const Metadata now = client.metadata();
  Require(now.data_node_count() == 1 && now.data_node(0).id() == id && now.DataNode(id));
  Require(now.DataNodeByHttpAddress(kDataHttp) && now.DataNodeByTcpAddress(kDataTcp));
  const almanac::Lease lease = Must(client.AcquireLease("job", seconds(20)));
  Require(lease.granted && lease.name == "job" && lease.owner == id);
  Require(!lease.expiration.empty() && lease.fencing_token > 0);
}

void UseDatabases(MetaClient& client) {
  const Metadata before = client.metadata();
  MetaClient::Reader reader = client.NewReader();
  Require(Must(client.CreateDatabase("plain"))->name() == "plain");
  Require(Must(client.WaitForChange(before)).index() > before.index());
  Require(Must(client.WaitForIndex(before.index() + 1)).database_count() == 1);
  Require(static_cast<bool>(reader.Get().FindDatabase("plain")));
  Must(client.DropDatabase("plain"));

  // Positional, as users may write it: new fields must come last.
  const almanac::RetentionPolicySpec days{"days", hours(0), hours(24), 1};
  const auto created = Must(client.CreateDatabaseWithRetentionPolicy("db", days));
  Require(created && created->default_retention_policy() == "days");
  Must(client.CreateRetentionPolicy("db", {"old", hours(48), hours(1), 1}, true));
  Must(client.UpdateRetentionPolicy("db", "old", {"new", hours(72), hours(2), 2}, false));
  Must(client.SetDefaultRetentionPolicy("db", "days"));
  const Metadata now = client.metadata();
  const almanac::RetentionPolicyView policy = now.FindDatabase("db").FindRetentionPolicy("new");
  Require(policy.name() == "new" && policy.duration() == hours(72));
  Require(policy.shard_group_duration() == hours(2) && policy.replica_n() == 2);
  std::string names;
  now.ForEachDatabase([&](almanac::DatabaseView database) {
    database.ForEachRetentionPolicy([&](almanac::RetentionPolicyView p) { names += p.name(); });
  });
  Require(names == "daysnew");
  Must(client.DropRetentionPolicy("db", "new"));
  Require(client.metadata().FindDatabase("db").retention_policy_count() == 1);
}

void UseShardViews(const Metadata& now, std::uint64_t node) {
  const almanac::RetentionPolicyView policy = now.FindRetentionPolicy("db", "days");
  const almanac::ShardGroupView group = policy.ShardGroupAt(kDay);
  Require(policy.shard_group_count() == 2 && policy.shard_group(0).id() == group.id());
  Require(group.start_time() == kDay && group.end_time() == 2 * kDay && group.Covers(kDay));
  Require(!group.deleted_at() && !group.truncated_at() && group.shard_count() == 1);
  const almanac::ShardView shard = group.ShardFor(7);
  Require(shard.id() == group.shard(0).id() && shard.owner_count() == 1);
  Require(shard.owner(0) == node && shard.IsOwnedBy(node));
  int groups = 0;
  policy.ForEachShardGroupIn(0, 9 * kDay, [&](almanac::ShardGroupView) { ++groups; });
  Require(groups == 2 && now.ShardIds().size() == 2);
  Require(Must(now.ShardGroupsByTimeRange("db", "days", 0, 9 * kDay)).size() == 2);
  Require(Must(now.ShardsByTimeRange({{"db", "days"}}, 0, 9 * kDay)).size() == 2);
  const almanac::ShardOwnership found = now.FindShard(shard.id());
  Require(found && found.database && found.policy && found.group && found.shard);
  Require(static_cast<bool>(now.ShardOwner(shard.id())));
}

void UseShards(MetaClient& client) {
  const auto group = Must(client.CreateShardGroup("db", "days", kDay));
  const std::uint64_t shard = group->shard(0).id();
  Require(Must(client.PrecreateShardGroups(kDay, 3 * kDay)) == 1);
  UseShardViews(client.metadata(), client.node_id());

  const std::uint64_t other = Must(client.CreateDataNode("127.0.91.1:5", "127.0.91.1:6"))->id();
  Must(client.CopyShardOwner(shard, other));
  Require(client.metadata().FindShard(shard).shard.IsOwnedBy(other));
  Must(client.RemoveShardOwner(shard, other));
  Require(!client.metadata().FindShard(shard).shard.IsOwnedBy(other));
  Must(client.DeleteDataNode(other));
  Must(client.TruncateShardGroups(kDay + 1));
  Require(client.metadata().FindShard(shard).group.truncated_at() == kDay + 1);
  Must(client.DeleteShardGroup("db", "days", group->id()));
  Require(!client.metadata().ShardOwner(shard));
  const std::uint64_t last = client.metadata().ShardIds().back();
  Must(client.DropShard(last));
  Require(!client.metadata().ShardOwner(last));
  Must(client.PruneShardGroups());
}

void UseQueriesAndSubscriptions(MetaClient& client) {
  const std::string query =
      "CREATE CONTINUOUS QUERY cq ON db BEGIN SELECT mean(v) INTO m FROM p GROUP BY time(1h) END";
  Must(client.CreateContinuousQuery("db", "cq", query));
  Must(client.CreateSubscription({"sub", "db", "days", "ALL", {"udp://127.0.91.1:7"}}));
  const Metadata now = client.metadata();
  const almanac::DatabaseView database = now.FindDatabase("db");
  const almanac::RetentionPolicyView policy = database.FindRetentionPolicy("");
  const almanac::SubscriptionView subscription = policy.FindSubscription("sub");
  Require(database.FindContinuousQuery("cq").query() == query && subscription.mode() == "ALL");
  Require(subscription.destination_count() == 1 && subscription.destination(0).starts_with("udp"));
  std::string names;
  database.ForEachContinuousQuery([&](almanac::ContinuousQueryView q) { names += q.name(); });
  policy.ForEachSubscription([&](almanac::SubscriptionView s) { names += s.name(); });
  Require(names == "cqsub");
  Must(client.DropContinuousQuery("db", "cq"));
  Must(client.DropSubscription("db", "days", "sub"));
  Require(!client.metadata().FindDatabase("db").FindContinuousQuery("cq"));
  Require(!client.metadata().FindRetentionPolicy("db", "days").FindSubscription("sub"));
}

void UseUsers(MetaClient& client) {
  Require(Must(client.CreateUser("ada", "first", true))->is_admin());
  Require(client.metadata().admin_user_exists());
  Must(client.CreateUser("bob", "first", true));
  Must(client.SetAdminPrivilege("bob", false));
  Must(client.UpdateUser("bob", "second"));
  Must(client.SetPrivilege("bob", "db", Privilege::kRead));
  Require(FailsWith(client.Authenticate("bob", "first"), ClientErrorCode::kUnauthorized));
  const auto [now, bob] = Must(client.Authenticate("bob", "second"));
  Require(!bob.hash().empty() && bob.privilege_count() == 1);
  Require(bob.PrivilegeOn("db") == Privilege::kRead && !bob.May(Privilege::kAll, "db"));
  std::string text;
  now.ForEachUser([&](almanac::UserView user) { text += user.name(); });
  bob.ForEachPrivilege([&](std::pair<std::string_view, Privilege> grant) {
    text += almanac::PrivilegeText(grant.second);
  });
  Require(text == "adabobREAD" && now.user_count() == 2);
  Must(almanac::AuthorizeQuery(now, bob, {{"SELECT", {{false, "", Privilege::kRead}}, false}},
                               "db"));
  Must(almanac::AuthorizeDatabase(bob, Privilege::kNone, "db"));
  Require(!almanac::AuthorizeDatabase(bob, Privilege::kWrite, "db"));
  Require(FailsWith(almanac::AuthorizeWrite(now, "bob", "db"), ClientErrorCode::kUnauthorized));
  Must(client.DropUser("bob"));
  Require(!client.metadata().FindUser("bob"));
  Must(client.SetData(now.Encode()));
  Require(static_cast<bool>(client.metadata().FindUser("bob")));
}

void UseMembership(MetaClient& client, const std::string& unjoined) {
  Require(Must(client.JoinMetaNode(unjoined))->http_address() == unjoined);
  const almanac::RemovedMetaNode removed = Must(client.RemoveMetaNode(unjoined, false));
  Require(!client.metadata().MetaNodeByHttpAddress(unjoined), removed.warning);
  const std::uint64_t id = Must(client.CreateMetaNode("127.0.91.1:8", "127.0.91.1:9"))->id();
  Must(client.DeleteMetaNode(id));
  Require(!client.metadata().MetaNode(id));

  Must(client.UpdateNode(id, "127.0.91.1:10"));
  Must(client.DeleteNode(id, false));
  Must(client.RemovePeer(id, "127.0.91.1:10"));
  Must(client.CreateNode("127.0.91.1:10"));
}

void CallEveryFunction(const std::string& directory, const std::string& server,
                       const std::string& unjoined) {
  almanac::SetLogSink([](almanac::LogLevel, std::string_view line) { std::cerr << line << "\n"; },
                      almanac::LogLevel::kDebug);
  std::atomic<std::uint64_t> notified = 0;
  const almanac::TlsOptions tls{.enabled = false, .insecure = false, .ca_file = ""};
  almanac::MetaClientOptions options;
  options.servers = {server};
  options.tls = tls;
  options.auth.internal_shared_secret = options.auth.username = options.auth.password = "";
  options.directory = directory;
  options.call_timeout = seconds(30);
  options.own_tcp_address = "";
  options.on_change = [&](const Metadata& metadata) { notified = metadata.index(); };
  options.io = Must(almanac::ClientIo::Create(tls));
  const std::unique_ptr<MetaClient> client = Must(MetaClient::Create(options));
  Must(client->Open());
  UseErrors();
  UseServers(*client, server);
  UseDataNodes(*client);
  UseDatabases(*client);
  UseShards(*client);
  UseQueriesAndSubscriptions(*client);
  UseUsers(*client);
  UseMembership(*client, unjoined);
  client->Close();
  Require(notified > 0 && FailsWith(client->DropUser("ada"), ClientErrorCode::kClosed));
  almanac::SetLogSink({});
}

void PrintOpened(const std::string& directory, const std::vector<std::string>& servers) {
  almanac::MetaClientOptions options;
  options.servers = servers;
  options.directory = directory;
  const std::unique_ptr<MetaClient> client = Must(MetaClient::Create(options));
  Must(client->Open(seconds(servers.empty() ? 1 : 30)));
  Require(!client->meta_servers().empty());
  std::cout << (client->freshness().is_from_disk ? "disk" : "server") << "\n"
            << client->metadata().group() << "\n"
            << client->meta_servers().front() << "\n"
            << client->metadata().Encode();
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 4 && words[0] == "calls") {
    CallEveryFunction(words[1], words[2], words[3]);
  } else {
    Require(words.size() >= 2 && words[0] == "saved", "usage: see the top of the source");
    PrintOpened(words[1], {words.begin() + 2, words.end()});
  }
  return 0;
}
