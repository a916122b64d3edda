// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/client.h"

#include <algorithm>
#include <array>
#include <limits>
#include <optional>

#include <boost/json.hpp>

#include "base/limits.h"
#include "datanode/fixed_texts.h"
#include "datanode/kept_connections.h"

namespace almanac::datanode {
namespace {

namespace dn = wire::data_node;
using std::chrono::hours;
using std::chrono::seconds;

// The timeouts of responses: the data node's own longest wait, plus time for the network.
constexpr seconds kJoinPatience{30};   // 10 s of tries, of which the last may take 11 s more.
constexpr seconds kLeavePatience{20};  // 10 s until it sees itself gone.
constexpr seconds kHandoffPatience{30};
constexpr seconds kConnectionTestPatience{6};  // The default dial-timeout is 1 s.
constexpr seconds kBarrierPatience{5};
constexpr hours kRemovePatience{1};
/// A removal syncs the series file once for each series that no other shard has. On busy cores,
/// that has taken 4 ms.
constexpr std::chrono::milliseconds kRemovePatiencePerSeries{20};
constexpr std::chrono::milliseconds kCountPatiencePerSeries{1};
constexpr hours kTimeForSeriesMax{24};
/// During slower work, the node must respond to another request this often.
constexpr seconds kLivenessInterval{5};
/// A connection that fails sooner was refused; a later failure is a timeout.
constexpr std::chrono::milliseconds kRefusalTimeMax{500};
/// AreWritesStalled() splits its wait into this many parts, and checks liveness between them.
constexpr int kStallLooks = 4;
constexpr std::size_t kAnswerChunkBytes = 64 * 1024;

/// The first bytes of a request for the paths of a database's shards.
constexpr std::string_view kDatabaseRequest = "\x03\x03";
/// No database has this name, because names cannot contain a slash.
constexpr std::string_view kNoDatabase = "almanac/probe";
/// With a NUL byte after it, this is a name that no directory can have.
constexpr std::string_view kNoDirectory = "almanac-connection-test";
constexpr ShardId kNoSuchShard{std::numeric_limits<std::uint64_t>::max()};

// Nodes report errors only as text.
constexpr std::string_view kFailedToOpenText = "opening shard previously failed";
constexpr std::string_view kTypeConflictText = "type conflict";
constexpr std::string_view kNoSpaceText = "no space left on device";
constexpr std::string_view kQuotaText = "disk quota exceeded";
constexpr std::string_view kStoreClosedText = "store is closed";
constexpr std::string_view kPartialWriteText = "partial write";

Status StatusOf(const std::optional<std::string>& error, const std::string& address) {
  if (!error) return {};
  return Fail(ErrorCode::kRejected,
              error->empty() ? "data node " + address + " refused without a reason" : *error);
}

/// For failures after sending. kUnavailable would claim that the node did not get the request.
Error Lost(Error error) {
  if (error.code == ErrorCode::kUnavailable) error.code = ErrorCode::kInternal;
  return error;
}

/// Extends `*bytes` to `size`. Memory grows as bytes arrive, not as the node announces them.
Status ReadUpTo(std::size_t size, Connection& connection, const Clock& clock, Deadline deadline,
                const std::string& address, std::string* bytes) {
  while (bytes->size() < size) {
    const std::size_t have = bytes->size();
    bytes->resize(std::min(size, have + kAnswerChunkBytes));
    const auto got = connection.ReadSome(std::span(*bytes).subspan(have), deadline - clock.Now());
    if (!got) return std::unexpected(got.error());
    if (*got == 0) return Fail(ErrorCode::kUnavailable, address + " closed the connection");
    bytes->resize(have + *got);
  }
  return {};
}

/// Whether the node knows the database. For an unknown name the node takes no lock, so this also
/// serves as a liveness probe.
Result<bool> DescribesDatabase(const Client& client, const std::string& address,
                               std::string_view database, Duration patience) {
  const boost::json::object request{{"BackupDatabase", database}};
  const auto connection = client.Send(
      address, std::string(kDatabaseRequest) + boost::json::serialize(request) + "\n", patience);
  if (!connection) return std::unexpected(connection.error());
  std::array<char, 256> response{};
  return (*connection)->ReadSome(response, patience).transform([&](std::size_t got) {
    return got > 0 && response[0] == '{';
  });
}

std::optional<tsm::ValueType> FieldTypeOf(const dn::MapTypeAnswer& answer) {
  switch (answer.type) {
    case dn::MapTypeAnswer::kFloat:
      return tsm::ValueType::kFloat;
    case dn::MapTypeAnswer::kInteger:
      return tsm::ValueType::kInteger;
    case dn::MapTypeAnswer::kString:
      return tsm::ValueType::kString;
    case dn::MapTypeAnswer::kBoolean:
      return tsm::ValueType::kBoolean;
    case dn::MapTypeAnswer::kUnsigned:
      return tsm::ValueType::kUnsigned;
    default:
      return std::nullopt;
  }
}

}  // namespace

Duration TimeForSeries(std::uint64_t series, Duration each) {
  const auto most = static_cast<std::uint64_t>(kTimeForSeriesMax / each);
  return each * static_cast<std::int64_t>(std::min(series, most));
}

std::string ShardPath::Directory() const {
  return database + "/" + policy + "/" + std::to_string(id.value()) + "/";
}

Client Client::ForOneOperation() const {
  Client client = *this;
  client.kept_ = std::make_shared<KeptConnections>();
  return client;
}

// Retries a TLS handshake that times out, so that a paused node gets the whole `patience`.
Result<std::unique_ptr<Connection>> Client::Dial(const std::string& address,
                                                 Duration patience) const {
  for (const Deadline deadline = clock_->Now() + patience;;) {
    const Instant began = clock_->Now();
    auto connection = dialer_->Dial(address, stop_);
    const Instant now = clock_->Now();
    if (connection || connection.error().code != ErrorCode::kUnavailable || !dialer_->uses_tls() ||
        now - began < kRefusalTimeMax || now >= deadline) {
      return connection;
    }
  }
}

Result<std::unique_ptr<Connection>> Client::Send(const std::string& address,
                                                 std::string_view request,
                                                 Duration patience) const {
  auto connection = Dial(address, patience);
  if (!connection) return connection;
  if (const Status sent = (*connection)->Write(request, patience); !sent) {
    return std::unexpected(sent.error());
  }
  return connection;
}

Result<std::size_t> Client::AwaitResponse(const std::string& address, Connection& connection,
                                          std::span<char> into, Duration patience,
                                          Duration silence_max) const {
  const Deadline deadline = clock_->Now() + patience;
  for (Instant heard = clock_->Now();;) {
    auto got = connection.ReadSome(into, kLivenessInterval);
    if (got || got.error().code != ErrorCode::kTimeout) return got;
    const Duration left = std::min(deadline, heard + silence_max) - clock_->Now();
    if (left <= Duration::zero()) return got;
    const auto alive = DescribesDatabase(*this, address, kNoDatabase, left);
    if (alive) heard = clock_->Now();
  }
}

Client::Await Client::WhileAlive(const std::string& address, Duration patience) const {
  return [this, &address, patience](Connection& connection, std::span<char> into) {
    return AwaitResponse(address, connection, into, patience);
  };
}

Result<std::string> Client::Ask(const std::string& address, std::string_view record,
                                Duration patience, Failures failures, const Await& await) const {
  const auto failed = [&](Error error) {
    if (failures == Failures::kExplained) error = dialer_->Explain(error, address, stop_);
    return std::unexpected(std::move(error));
  };
  const auto type = static_cast<dn::RecordType>(record.front());
  Result<std::unique_ptr<Connection>> dialed =
      kept_ ? kept_->Take({address, type}, clock_->Now()) : nullptr;
  std::string request;
  if (*dialed == nullptr) {
    dialed = Dial(address, failures == Failures::kPlain && await ? patience : Duration());
    request += dn::kHeaderByte;
  }
  if (!dialed)
    return dialer_->uses_tls() ? failed(dialed.error()) : std::unexpected(dialed.error());
  Connection& connection = **dialed;
  const Status sent = connection.Write(request.append(record), kSilenceMax);
  if (!sent) return failed(Lost(sent.error()));

  std::string head;
  if (await) {
    head.resize(dn::kRecordHeadBytes);
    const auto got = await(connection, head);
    if (!got) return failed(Lost(got.error()));
    head.resize(*got);
  }
  const Deadline deadline = clock_->Now() + patience;
  Status read = ReadUpTo(dn::kRecordHeadBytes, connection, *clock_, deadline, address, &head);
  if (!read) return failed(Lost(read.error()));
  const auto length = dn::DecodeAnswerHead(head, type, limits::kDataNodeAnswerBytesMax);
  if (!length) return failed(Annotate(length.error(), address).error());
  std::string message;
  read = ReadUpTo(*length, connection, *clock_, deadline, address, &message);
  if (!read) return std::unexpected(Lost(read.error()));
  if (kept_) kept_->Keep({address, type}, std::move(*dialed), clock_->Now());
  return message;
}

Status Client::Command(const std::string& address, std::string_view record, Duration patience,
                       Failures failures, const Await& await) const {
  const auto message = Ask(address, record, patience, failures, await);
  if (!message) return std::unexpected(message.error());
  const auto answer = dn::DecodePlainAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  return StatusOf(answer->error, address);
}

Result<dn::NodeInfo> Client::JoinCluster(const std::string& address,
                                         const dn::JoinClusterRequest& request) {
  const auto message =
      Ask(address, dn::EncodeRequest(request), kJoinPatience, Failures::kExplained);
  if (!message) return std::unexpected(message.error());
  const auto answer = dn::DecodeJoinClusterAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  if (const Status reported = StatusOf(answer->error, address); !reported) {
    return std::unexpected(reported.error());
  }
  const std::optional<dn::NodeInfo>& node = answer->node;
  if (!node) return Fail(ErrorCode::kCorrupt, address + " joined but did not report its node id");
  return *node;
}

Status Client::LeaveCluster(const std::string& address) {
  return Command(address, dn::EncodeBareRequest(dn::RecordType::kLeaveCluster), kLeavePatience,
                 Failures::kExplained);
}

Status Client::RemoveShard(const std::string& address, ShardId shard) {
  return Command(address, dn::EncodeRequest(dn::RemoveShardRequest{shard}), kSilenceMax,
                 Failures::kExplained, WhileAlive(address, kRemovePatience));
}

Status Client::EnsureRemoved(const std::string& address, ShardId shard,
                             std::uint64_t series) const {
  const Duration patience = kRemovePatience + TimeForSeries(series, kRemovePatiencePerSeries);
  Status removed = Command(address, dn::EncodeRequest(dn::RemoveShardRequest{shard}), kSilenceMax,
                           Failures::kPlain, WhileAlive(address, patience));
  const bool was_absent = !removed && removed.error().code == ErrorCode::kRejected &&
                          removed.error().message == kShardNotFoundText;
  return was_absent ? Status{} : removed;
}

Result<std::map<ShardId, HeldShard>> Client::ListShards(const std::string& address,
                                                        Duration patience) const {
  const auto message = Ask(address, dn::EncodeBareRequest(dn::RecordType::kListShards), patience,
                           patience < kSilenceMax ? Failures::kPlain : Failures::kExplained);
  if (!message) return std::unexpected(message.error());
  const auto answer = dn::DecodeListShardsAnswer(*message);
  if (!answer) return Annotate(answer.error(), address);
  if (const Status reported = StatusOf(answer->error, address); !reported) {
    return std::unexpected(reported.error());
  }
  return ParseHeldShards(answer->shards_json);
}

Status Client::RemoveHintedHandoff(const std::string& address, NodeId node) {
  return Command(address, dn::EncodeRequest(dn::RemoveHintedHandoffRequest{node}), kHandoffPatience,
                 Failures::kExplained);
}

Status Client::Write(const std::string& address, const dn::WriteShardRequest& request) const {
  // A node that has failed to open a file hangs when it creates a shard, so that gets less time.
  const Duration patience = request.database.empty() ? Duration(kSlowWorkMax) : kPauseMax;
  const auto message = Ask(address, dn::EncodeRequest(request), kSilenceMax, Failures::kPlain,
                           WhileAlive(address, patience));
  if (!message) return std::unexpected(message.error());
  const auto answer = dn::DecodeWriteShardAnswer(*message);
  if (answer && answer->code == 0) return {};
  if (kept_) kept_->Close({address, dn::RecordType::kWriteShard});
  if (!answer) return Annotate(answer.error(), address);
  const auto says = [&](std::string_view text) { return answer->message.contains(text); };
  if (says(kNoSpaceText) || says(kQuotaText)) {
    return Fail(ErrorCode::kPrecondition, "data node " + address + ": " + answer->message);
  }
  if (says(kFailedToOpenText)) {
    return Fail(ErrorCode::kInvalid,
                "data node " + address +
                    ": the copy failed to open; stop that node, repair the copy as "
                    "docs/replicas.md#damaged-files describes, and repeat the command");
  }
  ErrorCode code = says(kPartialWriteText) ? ErrorCode::kExhausted : ErrorCode::kRejected;
  if (says(kTypeConflictText)) code = ErrorCode::kInvalid;
  return Fail(code, "data node " + address + ": " + answer->message);
}

Status Client::CreateShard(const std::string& address, const ShardPath& shard) const {
  return Write(address, {shard.id, {}, shard.database, shard.policy});
}

Status Client::WriteShard(const std::string& address, ShardId shard,
                          std::vector<std::string> points) const {
  return Write(address, {shard, std::move(points), "", ""});
}

Result<bool> Client::KnowsDatabase(const std::string& address, const std::string& database) const {
  // An empty name would ask for all databases.
  if (database.empty()) return false;
  return DescribesDatabase(*this, address, database, kBarrierPatience);
}

Result<std::optional<tsm::ValueType>> Client::TypeOfField(const std::string& address, ShardId shard,
                                                          std::string_view measurement,
                                                          std::string_view field) const {
  return TypeOfField(address, {{shard}, {std::string(measurement)}, std::string(field)});
}

Result<std::optional<tsm::ValueType>> Client::TypeOfField(const std::string& address,
                                                          const dn::MapTypeRequest& request) const {
  const auto answer = Ask(address, dn::EncodeRequest(request), kSilenceMax, Failures::kPlain)
                          .and_then(dn::DecodeMapTypeAnswer);
  if (!answer && kept_) kept_->Close({address, dn::RecordType::kMapType});
  return answer.transform(FieldTypeOf);
}

Result<std::uint64_t> Client::CountIndexedSeries(const std::string& address, ShardId shard,
                                                 std::uint64_t expected) const {
  const Duration patience = kSlowWorkMax + TimeForSeries(expected, kCountPatiencePerSeries);
  const auto answer = Ask(address, dn::EncodeRequest(dn::IteratorCostRequest{shard}), kSilenceMax,
                          Failures::kPlain, WhileAlive(address, patience))
                          .and_then(dn::DecodeIteratorCostAnswer);
  if (!answer) return std::unexpected(answer.error());
  if (const Status reported = StatusOf(answer->error, address); !reported) {
    return std::unexpected(reported.error());
  }
  const std::optional<dn::IteratorCostAnswer::Cost>& cost = answer->cost;
  if (!cost) return Fail(ErrorCode::kCorrupt, address + " did not report a count of series");
  return cost->series;
}

Status Client::RunDelete(const std::string& address, const std::string& database,
                         const std::string& statement, Duration patience) const {
  return Ask(address, dn::EncodeRequest(dn::StatementRequest{statement, database}), patience,
             Failures::kPlain)
      .and_then(dn::DecodeWriteShardAnswer)
      .and_then([&](const dn::WriteShardAnswer& answer) {
        return answer.code == 0 ? Status() : StatusOf(answer.message, address);
      });
}

Result<std::string> Client::ListQueries(const std::string& address) const {
  const dn::TaskStatementRequest request{"SHOW QUERIES"};
  return Ask(address, dn::EncodeRequest(request), kBarrierPatience, Failures::kPlain)
      .and_then(dn::DecodeTaskStatementAnswer)
      .transform([](dn::TaskStatementAnswer answer) { return std::move(answer.result_json); });
}

Result<bool> Client::IsComputingFrom(const std::string& address,
                                     const std::string& database) const {
  return ListQueries(address).and_then(
      [&](const std::string& json) { return ListsSelectInto(json, database); });
}

Result<std::vector<RunningDelete>> Client::ListDeletes(const std::string& address) const {
  return ListQueries(address).and_then(ParseRunningDeletes);
}

Result<bool> Client::IsRunningDelete(const std::string& address) const {
  return ListDeletes(address).transform([](const auto& deletes) { return !deletes.empty(); });
}

Result<bool> Client::AreWritesStalled(const std::string& address, Duration stall_max) const {
  int looks = 0;
  const auto await = [&](Connection& connection, std::span<char> into) -> Result<std::size_t> {
    for (;;) {
      auto got = connection.ReadSome(into, stall_max / kStallLooks);
      if (got || got.error().code != ErrorCode::kTimeout || ++looks == kStallLooks) return got;
      const auto alive = DescribesDatabase(*this, address, kNoDatabase, kPauseMax);
      if (!alive) return std::unexpected(alive.error());
    }
  };
  const dn::MeasurementNamesRequest request{std::string(kNoDatabase)};
  const auto message = Ask(address, dn::EncodeRequest(request), kPauseMax, Failures::kPlain, await);
  if (message || looks == kStallLooks) return !message;
  return std::unexpected(message.error());
}

// To copy a shard, a node first connects to the source, and then creates the shard's directory. So
// an error about that directory proves the connection.
Result<std::string> Client::TestConnection(const std::string& address,
                                           const std::string& peer) const {
  const std::string name = std::string(kNoDirectory) + '\0';
  const Status copied =
      Command(address, dn::EncodeRequest(dn::CopyShardRequest{peer, name, name, kNoSuchShard, {}}),
              kConnectionTestPatience, Failures::kPlain);
  if (copied) return std::string();
  const Error& error = copied.error();
  if (error.code != ErrorCode::kRejected) return std::unexpected(error);
  const bool has_connected =
      error.message.contains(kNoDirectory) || error.message == kStoreClosedText;
  return has_connected ? std::string() : error.message;
}

}  // namespace almanac::datanode
