// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/recorded_state.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include <almanac/data.pb.h>

#include "base/check.h"
#include "base/text/hex.h"

namespace almanac::wire {
namespace {

namespace json = boost::json;
namespace pb = google::protobuf;

/// The length of the UTF-8 character at the front; 0 if there is none.
std::size_t Utf8Length(std::string_view text) {
  const auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned lead = at(0);
  const std::size_t length = lead < 0x80                    ? 1
                             : lead >= 0xC2 && lead < 0xE0  ? 2
                             : lead >= 0xE0 && lead < 0xF0  ? 3
                             : lead >= 0xF0 && lead <= 0xF4 ? 4
                                                            : 0;
  if (length == 0 || text.size() < length) return 0;
  for (std::size_t i = 1; i < length; ++i) {
    if ((at(i) & 0xC0U) != 0x80) return 0;
  }
  if (length < 3) return length;
  const unsigned second = at(1);
  const bool is_overlong = (lead == 0xE0 && second < 0xA0) || (lead == 0xF0 && second < 0x90);
  const bool is_surrogate = lead == 0xED && second >= 0xA0;
  const bool is_too_large = lead == 0xF4 && second >= 0x90;
  return is_overlong || is_surrogate || is_too_large ? 0 : length;
}

json::value TextJson(const std::string& text) {
  for (std::string_view rest = text; !rest.empty();) {
    const std::size_t length = Utf8Length(rest);
    if (length == 0) return json::object{{"$hex", HexEncode(text)}};
    rest.remove_prefix(length);
  }
  return json::value(text);
}

json::value MessageJson(const pb::Message& message);

/// The value of a field, or of one of its elements.
json::value FieldJson(const pb::Message& message, const pb::FieldDescriptor& field, int element) {
  const pb::Reflection& get = *message.GetReflection();
  const bool is_element = element >= 0;
  std::string text;
  switch (field.cpp_type()) {
    case pb::FieldDescriptor::CPPTYPE_UINT64:
      return is_element ? get.GetRepeatedUInt64(message, &field, element)
                        : get.GetUInt64(message, &field);
    case pb::FieldDescriptor::CPPTYPE_INT64:
      return get.GetInt64(message, &field);
    case pb::FieldDescriptor::CPPTYPE_UINT32:
      return get.GetUInt32(message, &field);
    case pb::FieldDescriptor::CPPTYPE_INT32:
      return get.GetInt32(message, &field);
    case pb::FieldDescriptor::CPPTYPE_BOOL:
      return get.GetBool(message, &field);
    case pb::FieldDescriptor::CPPTYPE_STRING:
      return TextJson(is_element ? get.GetRepeatedStringReference(message, &field, element, &text)
                                 : get.GetStringReference(message, &field, &text));
    case pb::FieldDescriptor::CPPTYPE_MESSAGE:
      return MessageJson(is_element ? get.GetRepeatedMessage(message, &field, element)
                                    : get.GetMessage(message, &field));
    default:
      PANIC("a field type that the schema doesn't have");
  }
}

/// Repeated fields are there even where empty; a shard's owner is just its node.
json::value MessageJson(const pb::Message& message) {
  const pb::Descriptor& type = *message.GetDescriptor();
  if (type.name() == "ShardOwner") return FieldJson(message, *type.field(0), -1);
  const pb::Reflection& get = *message.GetReflection();
  json::object object;
  for (int i = 0; i < type.field_count(); ++i) {
    const pb::FieldDescriptor& field = *type.field(i);
    if (field.is_repeated()) {
      json::array elements;
      for (int e = 0; e < get.FieldSize(message, &field); ++e) {
        elements.push_back(FieldJson(message, field, e));
      }
      // Legacy fields: never in what we write, unless something is wrong.
      const bool is_legacy = field.name() == "Nodes" || field.name() == "OwnerIDs";
      if (!is_legacy || !elements.empty()) object[field.name()] = std::move(elements);
    } else if (get.HasField(message, &field)) {
      object[field.name()] = FieldJson(message, field, -1);
    }
  }
  return object;
}

/// group(groups) for the list of shard groups of every retention policy.
template <typename Visit>
void ForEachPolicy(json::object* state, Visit visit) {
  for (json::value& database : state->at("Databases").as_array()) {
    for (json::value& policy : database.at("RetentionPolicies").as_array()) {
      visit(policy.at("ShardGroups").as_array());
    }
  }
}

std::tuple<std::int64_t, std::int64_t> SortKey(const json::value& group) {
  const json::value* truncated = group.as_object().if_contains("TruncatedAt");
  return {(truncated != nullptr ? *truncated : group.at("EndTime")).to_number<std::int64_t>(),
          group.at("StartTime").to_number<std::int64_t>()};
}

std::int64_t ParseNumber(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  CHECK(error == std::errc() && end == text.data() + text.size(), text);
  return number;
}

/// The value of a token; nothing if the text is none.
std::optional<json::value> TokenValue(const TokenValues& values, std::string_view text) {
  if (text == "CLUSTER") return values.cluster_id;
  if (text == "T0") return values.t0;
  if (text.starts_with("T0+") || text.starts_with("T0-")) {
    return values.t0 + ParseNumber(text.substr(2));
  }
  if (text.starts_with("NOW@")) {
    return values.now.at(static_cast<std::size_t>(ParseNumber(text.substr(4))));
  }
  return std::nullopt;
}

/// The owners that the orphans of a group get when `node` goes: of the group's other owners the one
/// with the fewest shards, of equals the lowest id. By shard id; empty where the group has no
/// orphan or nothing but orphans.
std::map<std::uint64_t, std::uint64_t> NewOwners(const json::value& group, std::uint64_t node) {
  std::map<std::uint64_t, int> counts;
  std::vector<std::uint64_t> orphans;
  const json::array& shards = group.at("Shards").as_array();
  for (const json::value& shard : shards) {
    std::size_t others = 0;
    std::size_t entries = 0;
    for (const json::value& owner : shard.at("Owners").as_array()) {
      const auto id = owner.to_number<std::uint64_t>();
      ++counts[id];
      ++(id == node ? entries : others);
    }
    // A node that is listed twice loses one entry only.
    if (others == 0 && entries <= 1) orphans.push_back(shard.at("ID").to_number<std::uint64_t>());
  }
  counts.erase(node);
  std::map<std::uint64_t, std::uint64_t> owners;
  if (orphans.size() == shards.size() || counts.empty()) return owners;
  for (const std::uint64_t shard : orphans) {
    const auto least = std::min_element(counts.begin(), counts.end(), [](auto& a, auto& b) {
      return a.second < b.second;  // The first of equals: maps are in the order of ids.
    });
    owners[shard] = least->first;
    ++least->second;
  }
  return owners;
}

std::string Excerpt(const json::value& value) {
  std::string text = json::serialize(value);
  if (text.size() > 200) text.replace(200, std::string::npos, "...");
  return text;
}

}  // namespace

json::object StateJson(std::string_view data) {
  schema::Data message;
  if (!message.ParseFromArray(data.data(), static_cast<int>(data.size()))) return {};
  json::object state = MessageJson(message).as_object();
  state.erase("Term");
  state.erase("Index");
  return state;
}

void ApplyPatch(const json::array& patch, json::object* state) {
  for (const json::value& operation : patch) {
    const std::string_view path = operation.at("path").as_string();
    const std::string_view op = operation.at("op").as_string();
    const std::size_t slash = path.rfind('/');
    const std::string_view key = path.substr(slash + 1);
    json::value root(std::move(*state));
    json::value& parent = slash == 0 ? root : root.at_pointer(path.substr(0, slash));
    if (parent.is_array()) {
      json::array& array = parent.as_array();
      const auto at = array.begin() +
                      (key == "-" ? static_cast<std::ptrdiff_t>(array.size()) : ParseNumber(key));
      if (op == "add") {
        array.insert(at, operation.at("value"));
      } else if (op == "remove") {
        array.erase(at);
      } else {
        *at = operation.at("value");
      }
    } else if (op == "remove") {
      CHECK(parent.as_object().erase(key) == 1, path);
    } else {
      parent.as_object()[key] = operation.at("value");
    }
    *state = std::move(root.as_object());
  }
}

void ResolveTokens(const TokenValues& values, json::value* value) {
  if (value->is_array()) {
    for (json::value& element : value->as_array()) ResolveTokens(values, &element);
  } else if (value->is_object()) {
    for (auto& member : value->as_object()) {
      // Tokens stand in these two only; a database may well be called "T0".
      const bool may_be_token = member.key() == "ClusterID" || member.key() == "DeletedAt";
      if (may_be_token && member.value().is_string()) {
        auto token = TokenValue(values, member.value().as_string());
        if (token) member.value() = std::move(*token);
      } else {
        ResolveTokens(values, &member.value());
      }
    }
  }
}

void OrderEqualGroups(json::object* state) {
  ForEachPolicy(state, [](json::array& groups) {
    for (auto begin = groups.begin(); begin != groups.end();) {
      const auto end = std::find_if(begin, groups.end(), [&](const json::value& group) {
        return SortKey(group) != SortKey(*begin);
      });
      std::stable_sort(begin, end, [](const json::value& a, const json::value& b) {
        return a.at("ID").to_number<std::uint64_t>() < b.at("ID").to_number<std::uint64_t>();
      });
      begin = end;
    }
  });
}

void ResolveChoices(const json::object& before, std::uint64_t node, json::object* expected) {
  std::map<std::uint64_t, std::uint64_t> owners;
  json::object copy(before);
  ForEachPolicy(&copy, [&](json::array& groups) {
    for (const json::value& group : groups) owners.merge(NewOwners(group, node));
  });
  ForEachPolicy(expected, [&](json::array& groups) {
    for (json::value& group : groups) {
      for (json::value& shard : group.at("Shards").as_array()) {
        json::array& list = shard.at("Owners").as_array();
        if (list.empty() || list.front() != json::value("CHOICE")) continue;
        list.front() = owners.at(shard.at("ID").to_number<std::uint64_t>());
      }
    }
  });
}

void ExpectClampedStarts(json::object* expected) {
  ForEachPolicy(expected, [](json::array& groups) {
    for (json::value& group : groups) {
      json::value& start = group.at("StartTime");
      if (start.to_number<std::int64_t>() > group.at("EndTime").to_number<std::int64_t>()) {
        start = std::numeric_limits<std::int64_t>::min();
      }
    }
  });
}

std::string FirstDifference(const json::value& wanted, const json::value& found,
                            const std::string& path) {
  if (wanted == found) return "";
  if (wanted.is_object() && found.is_object()) {
    for (const auto& member : wanted.as_object()) {
      const json::value* other = found.as_object().if_contains(member.key());
      const std::string below = path + "/" + std::string(member.key());
      if (other == nullptr) return below + ": missing, expected " + Excerpt(member.value());
      if (auto difference = FirstDifference(member.value(), *other, below); !difference.empty()) {
        return difference;
      }
    }
    for (const auto& member : found.as_object()) {
      if (!wanted.as_object().contains(member.key())) {
        return path + "/" + std::string(member.key()) + ": unexpected " + Excerpt(member.value());
      }
    }
  }
  if (wanted.is_array() && found.is_array()) {
    const json::array& a = wanted.as_array();
    const json::array& b = found.as_array();
    for (std::size_t i = 0; i < std::min(a.size(), b.size()); ++i) {
      auto difference = FirstDifference(a[i], b[i], path + "/" + std::to_string(i));
      if (!difference.empty()) return difference;
    }
    if (a.size() != b.size()) {
      return path + ": expected " + std::to_string(a.size()) + " items, got " +
             std::to_string(b.size());
    }
  }
  return path + ": expected " + Excerpt(wanted) + ", got " + Excerpt(found);
}

}  // namespace almanac::wire
