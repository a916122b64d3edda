// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Fake data nodes in memory, which tests reach through a Dialer and an HTTP client. Besides its TSM
// files, each keeps its values in plain maps, the model against which tests check results.
//
// Layer: testing.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <ranges>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/go/go_time.h"
#include "datanode/dialer.h"
#include "datanode/node_observer.h"
#include "testing/data_node/protocol/node_codec.h"
#include "testing/manual_clock.h"
#include "tsm/file_writer.h"
#include "tsm/tar.h"

namespace almanac::supervisor::copies {

namespace dn = wire::data_node;

/// Identifies one value by its key, type and time.
using ModelPlace = std::tuple<std::string, tsm::ValueType, std::int64_t>;
/// Each value is a string: the text of a string field, or else the value's bits as a decimal
/// number.
using ModelValues = std::map<ModelPlace, std::string>;

inline std::string EncodeModelFile(const ModelValues& values, std::size_t block_values) {
  std::string bytes;
  tsm::FileWriter writer(tsm::AppendTo(&bytes));
  tsm::Column column;
  for (auto at = values.begin(); at != values.end();) {
    const auto& [key, type, first] = at->first;
    column.Reset(type);
    for (; at != values.end() && std::get<0>(at->first) == key; ++at) {
      if (type == tsm::ValueType::kString) {
        column.AddString(std::get<2>(at->first), at->second);
      } else {
        column.Add(std::get<2>(at->first), std::stoull(at->second));
      }
    }
    CHECK(writer.Add(key, column, block_values).has_value());
  }
  CHECK(writer.Finish().has_value());
  return bytes;
}

inline ModelValues DecodeModelFile(std::string_view bytes) {
  ModelValues values;
  tsm::FileReader reader = tsm::FileReader::Open(bytes).value();
  tsm::Column column;
  while (const tsm::Block* block = reader.Next().value()) {
    CHECK(tsm::Decode(*block, &column).has_value());
    for (std::size_t i = 0; i < column.size(); ++i) {
      values[{std::string(block->key), block->type, column.times[i]}] =
          block->type == tsm::ValueType::kString ? std::string(column.string_at(i))
                                                 : std::to_string(column.values[i]);
    }
  }
  return values;
}

/// One node's copy of the only shard that these nodes store.
struct MemoryCopy {
  struct File {
    std::string bytes;
    ModelValues values;  ///< Without the deleted ones.
    std::int64_t modified_ns = 0;
    tsm::Tombstones tombstones{};
  };

  std::string directory = "db/rp/7/";
  std::map<tsm::FileName, File> files{};
  ModelValues cache{};
  std::size_t block_values = 5;
  std::uint64_t generation = 0;             ///< The generation of the last flushed file.
  std::int64_t now_ns = 1'000'000'000'000;  ///< Every change takes a second.

  /// The files on the disk that the node missed when it opened the copy.
  std::map<tsm::FileName, File> unread{};
  ModelValues unread_log{};             ///< The values in the write-ahead log that the node missed.
  std::uint64_t deleted_log_bytes = 0;  ///< These count in the listed size until the next write.
  /// The node's counters. They count from its start, except that `log_writes` counts from the last
  /// reopening of the copy.
  std::uint64_t fields_created = 0;
  std::uint64_t writes = 0;
  std::uint64_t log_writes = 0;
  std::uint64_t points = 0;
  bool has_replayed_log = false;

  std::set<std::string> unindexed{};  ///< Series that its index lacks.

  /// Simulates a restart in which the node fails to read the shard's directory.
  void OpenWithoutFiles() {
    unread = std::exchange(files, {});
    generation = fields_created = writes = log_writes = points = 0;
  }
  [[nodiscard]] std::uint64_t FileBytes() const {
    std::uint64_t size = 0;
    for (const auto& [name, file] : files) {
      size += file.bytes.size() + (file.tombstones.empty() ? 0 : file.tombstones.Encode().size());
    }
    return size;
  }
  std::int64_t Tick() { return now_ns += 1'000'000'000; }
  void Write(const ModelValues& values) {
    for (const auto& [place, value] : values) cache[place] = value;
    if (files.empty() && unread.empty() && !values.empty()) fields_created = 1;
    deleted_log_bytes = 0;
    points += values.size();
    ++writes;
    ++log_writes;
    Tick();
  }
  void Flush() {
    if (cache.empty()) return;
    generation = std::max(generation, files.empty() ? 0 : files.rbegin()->first.generation) + 1;
    unread.erase({generation, 1});
    files[{generation, 1}] = {EncodeModelFile(cache, block_values), cache, Tick()};
    cache.clear();
  }
  /// Compacts the last `count` files.
  void Compact(std::size_t count = std::numeric_limits<std::size_t>::max()) {
    Flush();
    if (!files.empty()) CompactUpTo(files.rbegin()->first, count);
  }
  /// Compacts the `count` files that end with `last`.
  void CompactUpTo(tsm::FileName last, std::size_t count) {
    ModelValues values;
    for (; count > 0 && files.upper_bound(last) != files.begin(); --count) {
      values.merge(files.extract(std::prev(files.upper_bound(last))).mapped().values);
    }
    Tick();
    if (values.empty()) return;
    files[{last.generation, last.sequence + 1}] = {EncodeModelFile(values, block_values), values,
                                                   now_ns};
  }
  void Delete(const std::string& key, tsm::TimeRange times) {
    const auto is_deleted = [&](const auto& entry) {
      return std::get<0>(entry.first) == key && times.Contains(std::get<2>(entry.first));
    };
    std::erase_if(cache, is_deleted);
    for (auto& [name, file] : files) {
      if (std::erase_if(file.values, is_deleted) > 0) file.tombstones.Add(key, times);
    }
    Tick();
  }
  /// Returns the values that a query would show.
  [[nodiscard]] ModelValues Values() const {
    ModelValues shown = cache;
    for (auto file = files.rbegin(); file != files.rend(); ++file) {
      shown.insert(file->second.values.begin(), file->second.values.end());
    }
    return shown;
  }
};

struct MemoryNode {
  std::unique_ptr<MemoryCopy> copy;
  bool is_full = false;    ///< It cannot flush, and does not reopen an uploaded shard.
  bool has_space = true;   ///< If false, the node closes the connection of an unfinished upload.
  bool is_locked = false;  ///< If true, requests that need the write lock time out.
  /// Its response to every MapType request, as InfluxQL numbers the types.
  char field_type = dn::MapTypeAnswer::kUnknown;
  bool hides_statistics = false;
  bool fails_to_reopen = false;
  std::string index_type = "tsi1";
  std::function<void()> on_count = nullptr;  ///< Runs before it counts the series of its index.
  std::uint64_t index_points = 0;            ///< Received points whose only field is `time`.
  std::string queries = "{}";                ///< Its response to SHOW QUERIES.
  /// Every stream ends with a valid end mark after this many TSM files, even if the copy has more.
  std::size_t streamed_files_max = std::numeric_limits<std::size_t>::max();
  std::string write_error{};
  /// Runs before each BackupShard request that asks for files. The response is truncated to the
  /// length that it returns.
  std::function<std::size_t()> on_stream = nullptr;
  std::function<void()> after_stream = nullptr;
  std::function<void()> on_write = nullptr;
  std::function<void()> after_write = nullptr;
  std::int64_t upload_ns_per_byte = 0;  ///< Also advances MemoryNodes::clock.
  bool models_uploads = true;           ///< If false, uploaded files have no values in the model.
  std::map<std::uint64_t, int> creations{};  ///< By shard id.
  int incarnation = 0;                       ///< A change closes its idle connections.
  int connections = 0;                       ///< Those that have carried a request.
  int listings = 0;
  int statistics_reads = 0;
  int reopenings = 0;
  std::uint64_t streamed_bytes = 0;  ///< The bytes of streams that the caller has received.
};

/// The node at the address "a" has the HTTP address "a:1".
class MemoryNodes final : public datanode::Dialer, public http::Sender {
 public:
  static constexpr ShardId kShard{7};

  testing::ManualClock clock;
  /// Gets the number of bytes whenever a caller has received a part of a stream.
  std::function<void(std::size_t)> on_streamed = nullptr;

  MemoryNode& operator[](const std::string& address) { return nodes_[address]; }

  Result<std::unique_ptr<datanode::Connection>> Dial(const std::string& address,
                                                     std::stop_token stop) override {
    return std::make_unique<Exchange>(*this, nodes_.at(address), std::move(stop));
  }

  [[nodiscard]] std::vector<datanode::NodeAddresses> Addresses() const {
    std::vector<datanode::NodeAddresses> addresses;
    addresses.reserve(nodes_.size());
    for (const auto& [address, node] : nodes_) addresses.push_back({address, address + ":1"});
    return addresses;
  }
  void Send(http::ClientRequest request, Done done) override {
    const std::size_t host = request.url.find("//") + 2;
    const std::lock_guard lock(mutex_);
    MemoryNode& node = nodes_.at(request.url.substr(host, request.url.find(":1/") - host));
    ++node.statistics_reads;
    http::ClientResponse response;
    response.status = node.hides_statistics ? 401 : 200;
    if (!node.hides_statistics) request.on_body(DebugVars(node));
    done(std::move(response));
  }
  void Stop() override {}

 private:
  static constexpr std::size_t kLogBytesPerValue = 20;

  static std::string DebugVars(const MemoryNode& node) {
    std::string text =
        "{\n"
        R"("system": {"started":")" +
        FormatGoTime(WallTime{node.incarnation + 1}) +
        R"("},)"
        "\n"
        R"("hh": {"name":"hh"})";
    const auto add = [&](const std::string& name, const std::map<std::string, std::uint64_t>& all) {
      text +=
          ",\n"
          R"("": {"name":")" +
          name + R"(","tags":{"id":"7","indexType":")" + node.index_type + R"("},"values":{"":0)";
      for (const auto& [key, value] : all) text += ",\"" + key + "\":" + std::to_string(value);
      text += "}}";
    };
    if (const MemoryCopy* copy = node.copy.get()) {
      add("shard", {{"writeReq", copy->writes},
                    {"writeReqOk", copy->writes},
                    {"writePointsOk", copy->points},
                    {"fieldsCreate", copy->fields_created}});
      add("tsm1_cache", {{"memBytes", copy->cache.size()},
                         {"writeOk", copy->log_writes + (copy->has_replayed_log ? 1 : 0)}});
      add("tsm1_filestore", {{"diskBytes", copy->FileBytes()}, {"numFiles", copy->files.size()}});
      add("tsm1_wal", {{"writeOk", copy->log_writes},
                       {"oldSegmentsDiskBytes", copy->unread_log.size() * kLogBytesPerValue}});
    }
    return text + "\n}";
  }

  /// Carries out the request when its response is first read.
  class Exchange final : public datanode::Connection {
   public:
    Exchange(MemoryNodes& nodes, MemoryNode& node, std::stop_token stop)
        : nodes_(nodes), node_(node), stop_(std::move(stop)) {}

    Status Write(std::string_view bytes, Duration) override {
      if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
      request_ += bytes;
      if (request_.starts_with("\x03\x07")) {
        nodes_.clock.Advance(
            std::chrono::nanoseconds(std::ssize(bytes) * node_.upload_ns_per_byte));
      }
      return {};
    }
    Result<std::size_t> ReadSome(std::span<char> into, Duration) override {
      if (stop_.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
      if (request_.size() == 1 && sent_ == response_.size()) {
        if (node_.incarnation == incarnation_) return Fail(ErrorCode::kTimeout, "timed out");
        return std::size_t{0};
      }
      if (request_.size() > 1) {
        const std::lock_guard lock(nodes_.mutex_);
        if (node_.is_locked && request_.starts_with("\x02\x07")) {
          return Fail(ErrorCode::kTimeout, "timed out");
        }
        if (request_.starts_with("\x03\x07") && !request_.ends_with(tsm::TarEndMark())) {
          if (node_.has_space) return Fail(ErrorCode::kTimeout, "timed out");
          return std::size_t{0};
        }
        is_stream_ = request_[1] == static_cast<char>(dn::RecordType::kBackupShard);
        if (response_.empty()) ++node_.connections;
        // After the types up to kMapType, the node reads another record without a header byte.
        const bool reads_on = request_[0] == dn::kHeaderByte &&
                              request_[1] <= static_cast<char>(dn::RecordType::kMapType);
        response_ = Respond(node_, request_);
        request_.resize(reads_on ? 1 : 0);
        sent_ = 0;
      }
      const std::size_t count = response_.copy(into.data(), into.size(), sent_);
      sent_ += count;
      if (is_stream_ && response_.size() > tsm::TarEndMark().size()) {
        node_.streamed_bytes += count;
        if (nodes_.on_streamed) {
          const std::lock_guard lock(nodes_.mutex_);
          nodes_.on_streamed(count);
        }
      }
      return count;
    }

   private:
    MemoryNodes& nodes_;
    MemoryNode& node_;
    const int incarnation_ = node_.incarnation;
    const std::stop_token stop_;
    std::string request_;
    std::string response_;
    std::size_t sent_ = 0;
    bool is_stream_ = false;
  };

  static std::string Respond(MemoryNode& node, std::string_view request) {
    if (request.starts_with("\x03\x07")) return Receive(node, request.substr(10));
    const auto type = static_cast<dn::RecordType>(request[1]);
    if (type == dn::RecordType::kListShards) return List(node);
    const std::string_view message = request.substr(1 + dn::kRecordHeadBytes);
    if (type == dn::RecordType::kBackupShard) {
      return Stream(node, dn::DecodeBackupShardRequest(message)->since.value_or(0));
    }
    if (type == dn::RecordType::kWriteShard) {
      return Store(node, dn::DecodeWriteShardRequest(message).value());
    }
    if (type == dn::RecordType::kRemoveShard) {
      const bool had_copy = std::exchange(node.copy, nullptr) != nullptr;
      return dn::EncodeAnswer(type,
                              had_copy ? dn::PlainAnswer{} : dn::PlainAnswer{"shard not found"});
    }
    if (type == dn::RecordType::kIteratorCost) return CountSeries(node);
    if (type == dn::RecordType::kMeasurementNames) return dn::EncodeAnswer(type, {});
    if (type == dn::RecordType::kTaskStatement) {
      return dn::EncodeAnswer(dn::TaskStatementAnswer{node.queries, std::nullopt});
    }
    return std::string("\x1c\0\0\0\0\0\0\0\x02\x08", 10) + node.field_type;
  }

  static std::string CountSeries(MemoryNode& node) {
    if (node.on_count) node.on_count();
    std::set<std::string> indexed;
    for (const auto& [place, value] : node.copy ? node.copy->Values() : ModelValues()) {
      const std::string series = std::get<0>(place).substr(0, std::get<0>(place).rfind("#!~#"));
      if (!node.copy->unindexed.contains(series)) indexed.insert(series);
    }
    const dn::IteratorCostAnswer::Cost cost{indexed.size()};
    return dn::EncodeAnswer(dn::IteratorCostAnswer{std::nullopt, cost});
  }

  static std::string List(MemoryNode& node) {
    ++node.listings;
    if (!node.copy) return dn::EncodeAnswer(dn::ListShardsAnswer{"{}", std::nullopt});
    const MemoryCopy& copy = *node.copy;
    const std::uint64_t size = (copy.cache.size() + copy.unread_log.size()) * kLogBytesPerValue +
                               copy.deleted_log_bytes + copy.FileBytes();
    const std::string state = copy.cache.empty() && copy.files.size() < 2 ? "cold" : "hot";
    return dn::EncodeAnswer(dn::ListShardsAnswer{R"({"7":{"id":1,"state":")" + state +
                                                     R"(","last-modified":")" +
                                                     FormatGoTime(WallTime{node.copy->now_ns}) +
                                                     R"(","size":)" + std::to_string(size) + "}}",
                                                 std::nullopt});
  }

  static std::string Stream(MemoryNode& node, std::int64_t since) {
    const bool wants_files = since != std::numeric_limits<std::int64_t>::max();
    const std::size_t length = wants_files && node.on_stream ? node.on_stream() : std::string::npos;
    if (!node.copy || node.is_full) return "";
    MemoryCopy& copy = *node.copy;
    copy.Flush();
    std::string tar;
    const auto add = [&](tsm::FileName name, std::string_view bytes, std::int64_t modified_ns) {
      if (modified_ns <= since) return;
      tar += tsm::TarHeader(copy.directory + tsm::FormatFileName(name), bytes.size(), modified_ns);
      tar.append(bytes).append(tsm::TarPadding(bytes.size()));
    };
    for (const auto& [name, file] :
         copy.files | std::views::take(std::min(node.streamed_files_max, copy.files.size()))) {
      if (!file.tombstones.empty()) {
        add({name.generation, name.sequence, true}, file.tombstones.Encode(), copy.now_ns);
      }
      add(name, file.bytes, file.modified_ns);
    }
    if (wants_files && node.after_stream) node.after_stream();
    return tar.append(tsm::TarEndMark()).substr(0, length);
  }

  static std::string Receive(MemoryNode& node, std::string_view bytes) {
    if (bytes == tsm::TarEndMark()) ++node.reopenings;
    if (node.fails_to_reopen) return "";
    if (node.copy) {
      node.copy->files.merge(node.copy->unread);
      node.copy->cache.merge(node.copy->unread_log);
      node.copy->log_writes = 0;
    }
    tsm::MemorySource source(bytes);
    tsm::TarReader tar(source);
    const std::int64_t began_ns = node.copy ? node.copy->Tick() : 0;
    while (const auto entry = tar.Next().value()) {
      if (!entry->is_file) continue;
      const std::string file = tar.ReadAll(entry->size).value();
      node.copy->now_ns =
          began_ns + static_cast<std::int64_t>(tar.position()) * node.upload_ns_per_byte;
      node.copy->files[tsm::ParseFileName(entry->path).value_or(tsm::FileName())] = {
          file, node.models_uploads ? DecodeModelFile(file) : ModelValues(), node.copy->now_ns};
    }
    return "";
  }

  static std::string Unescaped(std::string_view text, std::string_view specials) {
    std::string plain;
    for (std::size_t i = 0; i < text.size(); ++i) {
      if (text[i] == '\\' && i + 1 < text.size() && specials.find(text[i + 1]) != text.npos) ++i;
      plain += text[i];
    }
    return plain;
  }

  static ModelValues Parse(const dn::Point& point) {
    using enum tsm::ValueType;
    std::size_t equals = point.fields.find('=');
    while (point.fields[equals - 1] == '\\') equals = point.fields.find('=', equals + 1);
    const std::string key =
        point.series + "#!~#" + Unescaped(point.fields.substr(0, equals), ", =\"");
    const std::string text = point.fields.substr(equals + 1);
    const auto number = [&](tsm::ValueType type, std::uint64_t bits) {
      return ModelValues{{{key, type, point.time}, std::to_string(bits)}};
    };
    if (text[0] == '"') {
      return {{{key, kString, point.time}, Unescaped(text.substr(1, text.size() - 2), "\\\"")}};
    }
    if (text == "t" || text == "f") return number(kBoolean, text == "t" ? 1 : 0);
    if (text.back() == 'i') return number(kInteger, static_cast<std::uint64_t>(std::stoll(text)));
    if (text.back() != 'u') return number(kFloat, std::bit_cast<std::uint64_t>(std::stod(text)));
    CHECK(text[0] != '-');  // That crashes a real node.
    return number(kUnsigned, std::stoull(text));
  }

  static std::string Store(MemoryNode& node, const dn::WriteShardRequest& request) {
    if (!request.database.empty()) {
      ++node.creations[request.shard.value()];
      if (request.shard == kShard && !node.copy) node.copy = std::make_unique<MemoryCopy>();
      if (request.shard == kShard) node.copy->Write({});
      return dn::EncodeAnswer(dn::WriteShardAnswer{});
    }
    if (node.on_write) node.on_write();
    if (!node.write_error.empty())
      return dn::EncodeAnswer(dn::WriteShardAnswer{1, node.write_error});
    if (node.copy && request.points.empty()) node.copy->Write({});
    dn::WriteShardAnswer answer;
    for (const std::string& bytes : request.points) {
      if (!node.copy) break;
      const dn::Point point = dn::DecodePoint(bytes).value();
      node.copy->unindexed.erase(point.series);
      if (point.fields.starts_with("time=")) {
        ++node.index_points;
        answer = {1, "partial write: invalid field name"};
      } else {
        node.copy->Write(Parse(point));
      }
    }
    if (node.after_write) node.after_write();
    return dn::EncodeAnswer(answer);
  }

  std::mutex mutex_;
  std::map<std::string, MemoryNode> nodes_{};
};

}  // namespace almanac::supervisor::copies
