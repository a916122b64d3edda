// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/announcement.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/limits.h"
#include "base/text/valid_utf8.h"
#include "http/json.h"
#include "http/json_fields.h"

namespace almanac::server {
namespace {

namespace json = boost::json;

constexpr http::JsonComplaints kNotJson{"EOF", "unexpected EOF", "the body is not JSON"};

Status ReadText(const json::object& object, std::string_view key, std::string* out) {
  if (Status read = http::ReadJsonText(object, key, out); !read) return read;
  if (out->size() <= limits::kAnnouncementTextBytesMax) return {};
  return Fail(ErrorCode::kInvalid, "\"" + std::string(key) + "\" is longer than " +
                                       std::to_string(limits::kAnnouncementTextBytesMax) +
                                       " bytes");
}

Status ReadTime(const json::object& object, std::string_view key, std::optional<WallTime>* out) {
  std::string text;
  if (const Status read = ReadText(object, key, &text); !read) return read;
  if (text.empty() && http::FindJsonKey(object, key) == nullptr) return {};
  const auto time = ParseGoTime(text);
  if (!time) return std::unexpected(time.error());
  *out = *time;
  return {};
}

std::optional<WriteTimes> ReadWriteTimes(const json::object& object) {
  const json::object* times = http::FindJsonObject(object, "log-writes");
  if (times == nullptr) return std::nullopt;
  const auto read = [times](std::string_view key) {
    constexpr std::uint64_t kDayNs = 86'400'000'000'000;
    return Duration(static_cast<Duration::rep>(std::min(http::JsonNumber(*times, key), kDayNs)));
  };
  return WriteTimes{read("fastest-ns"), read("median-ns")};
}

Result<Announcement> ReadAnnouncement(const json::value& value) {
  Announcement out;
  if (value.is_null()) return out;
  if (!value.is_object()) return Fail(ErrorCode::kInvalid, "an announcement must be an object");
  const json::object& object = value.get_object();
  for (const auto& [key, text] :
       {std::pair{"tcpAddr", &out.tcp_address}, std::pair{"httpAddr", &out.http_address},
        std::pair{"httpScheme", &out.http_scheme}, std::pair{"nodeType", &out.node_type},
        std::pair{"status", &out.status}, std::pair{"version", &out.version}}) {
    if (const Status read = ReadText(object, key, text); !read)
      return std::unexpected(read.error());
  }
  for (const auto& [key, time] :
       {std::pair{"time", &out.time}, std::pair{"certificateExpiry", &out.certificate_expiry}}) {
    if (const Status read = ReadTime(object, key, time); !read)
      return std::unexpected(read.error());
  }
  out.log_writes = ReadWriteTimes(object);
  out.is_tie_breaker = http::JsonFlag(object, "tie-breaker");
  const DiskSpace disk{http::JsonNumber(object, "disk-size"),
                       http::JsonNumber(object, "disk-free")};
  if (disk.is_valid()) out.disk = disk;
  const json::value* context = http::FindJsonKey(object, "context");
  if (context != nullptr && !context->is_object() && !context->is_null()) {
    return Fail(ErrorCode::kInvalid, "\"context\" must be an object");
  }
  return out;
}

/// All of it or nothing, as the reference takes it.
std::vector<Announcement> ReadGossip(const json::object& gossip) {
  std::vector<Announcement> heard;
  heard.reserve(gossip.size());
  for (const auto& [key, value] : gossip) {
    auto announcement = ReadAnnouncement(value);
    if (!announcement) return {};
    heard.push_back(std::move(*announcement));
  }
  return heard;
}

json::object AnnouncementJson(const Announcement& announcement) {
  json::object out{
      {"tcpAddr", announcement.tcp_address},
      {"httpAddr", announcement.http_address},
      {"httpScheme", announcement.http_scheme},
      {"time", announcement.time ? FormatGoTime(*announcement.time) : std::string(kGoZeroTime)},
      {"nodeType", announcement.node_type},
      {"status", announcement.status},
      {"context", nullptr},
      {"version", announcement.version}};
  if (announcement.certificate_expiry) {
    out["certificateExpiry"] = FormatGoTime(*announcement.certificate_expiry);
  }
  if (const auto& times = announcement.log_writes) {
    out["log-writes"] =
        json::object{{"fastest-ns", times->fastest.count()}, {"median-ns", times->median.count()}};
  }
  if (announcement.is_tie_breaker) out["tie-breaker"] = true;
  if (const auto& disk = announcement.disk) {
    out["disk-size"] = disk->size;
    out["disk-free"] = disk->free;
  }
  return out;
}

}  // namespace

Result<AnnounceRequest> ParseAnnounceRequest(std::string_view body) {
  const auto value = http::ReadFirstJson(body, kNotJson);
  if (!value) return std::unexpected(value.error());
  auto own = ReadAnnouncement(*value);
  if (!own) return std::unexpected(own.error());
  AnnounceRequest request{std::move(*own), {}};
  if (!value->is_object()) return request;
  const json::value* context = http::FindJsonKey(value->get_object(), "context");
  if (context == nullptr || !context->is_object()) return request;
  // A map inside an interface: its keys are case-sensitive.
  const json::value* gossip = context->get_object().if_contains("gossip");
  if (gossip == nullptr || !gossip->is_object()) return request;
  if (gossip->get_object().size() > limits::kAnnouncementsMax) {
    return Fail(
        ErrorCode::kInvalid,
        "\"gossip\" has more than " + std::to_string(limits::kAnnouncementsMax) + " announcements");
  }
  request.heard = ReadGossip(gossip->get_object());
  return request;
}

std::string FormatAnnounceRequest(const AnnounceRequest& request) {
  json::object out = AnnouncementJson(request.own);
  json::object gossip;
  std::size_t bytes = json::serialize(out).size();
  for (const Announcement& heard : request.heard) {
    const json::object one{{heard.tcp_address, AnnouncementJson(heard)}};
    bytes += json::serialize(one).size();
    if (bytes > limits::kGossipBytesMax) break;
    gossip.insert(*one.begin());
  }
  if (!gossip.empty()) out["context"] = json::object{{"gossip", std::move(gossip)}};
  return ValidUtf8(json::serialize(out));
}

}  // namespace almanac::server
