// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/node_file.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/text/valid_utf8.h"
#include "consensus/state_files.h"

namespace almanac::store {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kFormat = 1;
/// Our keys take some 300 bytes; others may have as much room as they can need.
constexpr std::uint64_t kFileBytesMax = 64 * 1024;
/// The one key that is there only where it is true.
constexpr std::string_view kNewOnceWiped = "new_once_wiped";

constexpr std::array<std::pair<NodeState, std::string_view>, 4> kStates = {{
    {NodeState::kNew, "new"},
    {NodeState::kJoining, "joining"},
    {NodeState::kMember, "member"},
    {NodeState::kRemoved, "removed"},
}};

std::string SumLine(std::string_view content) {
  std::array<char, 24> text{};
  const int n = std::snprintf(text.data(), text.size(), "crc32c %08x\n", Crc32c(content));
  return std::string(text.data(), static_cast<std::size_t>(n));
}

/// Takes the keys out of the object, and remembers the first one that is missing or wrong.
class Keys {
 public:
  explicit Keys(const json::object& object) : object_(object) {}

  std::uint64_t Number(std::string_view key) {
    const json::value* value = object_.if_contains(key);
    if (value != nullptr && value->is_int64() && value->get_int64() >= 0) {
      return static_cast<std::uint64_t>(value->get_int64());
    }
    if (value != nullptr && value->is_uint64()) return value->get_uint64();
    Wrong(key, "a non-negative number");
    return 0;
  }
  std::string Text(std::string_view key) {
    const json::value* value = object_.if_contains(key);
    if (value != nullptr && value->is_string()) return std::string(value->get_string());
    Wrong(key, "text");
    return {};
  }
  void Wrong(std::string_view key, std::string_view expected) {
    if (what_.empty()) {
      what_ = "its key \"" + std::string(key) + "\" must be present and must be " +
              std::string(expected);
    }
  }
  [[nodiscard]] const std::string& what() const { return what_; }

 private:
  const json::object& object_;
  std::string what_;
};

Result<NodeIdentity> Interpret(const json::object& object) {
  Keys keys(object);
  NodeIdentity out;
  out.node_id = NodeId(keys.Number("ID"));
  if (!object.contains("format") && !object.contains("state") && keys.what().empty()) return out;
  const std::uint64_t format = keys.Number("format");
  if (format > kFormat) {
    return Fail(ErrorCode::kPrecondition,
                "it has format " + std::to_string(format) + "; this program reads format " +
                    std::to_string(kFormat) + ", start the version that wrote it, or a newer one");
  }
  if (format == 0) keys.Wrong("format", "1");
  out.raft_id = RaftId(keys.Number("raft_id"));
  if (const auto group = model::ParseGroupId(keys.Text("group_id"))) {
    out.group = *group;
  } else {
    keys.Wrong("group_id", "32 hexadecimal digits");
  }
  const std::string state = keys.Text("state");
  const auto known = std::ranges::find(kStates, state, [](const auto& row) { return row.second; });
  if (known != kStates.end()) {
    out.state = known->first;
  } else {
    keys.Wrong("state", "new, joining, member or removed");
  }
  out.http = keys.Text("http");
  out.raft = keys.Text("raft");
  const json::value* anew = object.if_contains(kNewOnceWiped);
  out.is_new_once_wiped =
      out.state == NodeState::kRemoved && anew != nullptr && anew->is_bool() && anew->get_bool();
  if (out.state != NodeState::kNew && out.raft_id == RaftId()) keys.Wrong("raft_id", "above 0");
  if (!keys.what().empty()) return Fail(ErrorCode::kCorrupt, keys.what());
  return out;
}

Result<json::object> ParseObject(const std::string& content) {
  boost::system::error_code error;
  json::value value = json::parse(content, error);
  if (error) return Fail(ErrorCode::kCorrupt, "it is not JSON: " + error.message());
  if (!value.is_object()) return Fail(ErrorCode::kCorrupt, "it is not a JSON object");
  return std::move(value.get_object());
}

/// Our keys first, in the order of the documentation, then what else was there.
std::string Format(const NodeIdentity& identity, const json::object& before) {
  json::object out;
  out["format"] = kFormat;
  out["ID"] = identity.node_id.value();
  out["raft_id"] = identity.raft_id.value();
  out["group_id"] = model::GroupIdText(identity.group);
  out["state"] = Name(identity.state);
  out["http"] = identity.http;
  out["raft"] = identity.raft;
  if (identity.is_new_once_wiped) out[kNewOnceWiped] = true;
  for (const auto& [key, value] : before) {
    if (!out.contains(key) && key != kNewOnceWiped) out[key] = value;
  }
  return ValidUtf8(json::serialize(out)) + "\n";
}

}  // namespace

std::string_view Name(NodeState state) {
  return std::ranges::find(kStates, state, [](const auto& row) { return row.first; })->second;
}

Result<std::optional<NodeIdentity>> NodeFile::Load() const {
  const auto content = ReadChecked();
  if (!content) {
    if (content.error().code != ErrorCode::kNotFound) return std::unexpected(content.error());
    if (auto lost = CheckNeverThere(); !lost) return std::unexpected(lost.error());
    return std::optional<NodeIdentity>();
  }
  const auto object = ParseObject(*content);
  if (!object) return Corrupt(object.error().message);
  auto identity = Interpret(*object);
  if (identity) return std::optional(std::move(*identity));
  if (identity.error().code == ErrorCode::kCorrupt) return Corrupt(identity.error().message);
  return Annotate(identity.error(), JoinPath(directory_, kName));
}

Status NodeFile::Save(const NodeIdentity& identity) {
  if (auto loaded = Load(); !loaded) return std::unexpected(loaded.error());
  json::object others;
  std::string old_sum;
  if (const auto before = Read(kName)) {
    others = ParseObject(*before).value_or(json::object());  // Load() has just parsed it.
    old_sum = SumLine(*before);
  } else if (before.error().code != ErrorCode::kNotFound) {
    return std::unexpected(before.error());
  }
  const std::string content = Format(identity, others);
  // First, and with the old checksum beside the new: the power may go between the two files.
  if (auto saved = ReplaceFile(files_, directory_, kSumName, SumLine(content) + old_sum); !saved) {
    return saved;
  }
  return ReplaceFile(files_, directory_, kName, content);
}

Result<std::string> NodeFile::Read(std::string_view name) const {
  return ReadFile(files_, JoinPath(directory_, name), kFileBytesMax);
}

Result<std::string> NodeFile::ReadChecked() const {
  auto content = Read(kName);
  if (!content) return content;
  const auto sums = Read(kSumName);
  if (!sums) {
    if (sums.error().code != ErrorCode::kNotFound) return sums;
    // Put there by another program, or by an operator, who restored the one without the other.
    log::Warn("node.json has no checksum beside it", {{"directory", directory_}});
    return content;
  }
  const std::string expected = SumLine(*content);
  std::string_view rest = *sums;
  while (!rest.empty()) {
    if (rest.starts_with(expected)) return content;
    rest.remove_prefix(std::min(rest.size(), expected.size()));
  }
  return Corrupt("its checksum is not the one in " + std::string(kSumName));
}

Status NodeFile::CheckNeverThere() const {
  const auto sums = Read(kSumName);
  if (!sums && sums.error().code == ErrorCode::kNotFound) return {};
  if (!sums) return std::unexpected(sums.error());
  // With one line the power went between the two files of the first Save(). The second line is of a
  // node.json that was there: a node without it would start as a new one, beside what it promised.
  if (std::ranges::count(*sums, '\n') < 2) return {};
  return Fail(ErrorCode::kCorrupt, JoinPath(directory_, kName) +
                                       " is missing; restore it from a backup, or " +
                                       std::string(consensus::kRejoinAdvice));
}

std::unexpected<Error> NodeFile::Corrupt(const std::string& what) const {
  return Fail(ErrorCode::kCorrupt, JoinPath(directory_, kName) + " is corrupt: " + what +
                                       "; restore it from a backup, or " +
                                       std::string(consensus::kRejoinAdvice));
}

}  // namespace almanac::store
