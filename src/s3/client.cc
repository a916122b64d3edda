// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/client.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "base/os/waiting.h"
#include "base/text/ascii.h"
#include "http/url.h"
#include "s3/xml.h"

namespace almanac::s3 {
namespace {

/// Returns a key or a prefix from the listing `page`. XML cannot carry most control characters, so
/// listings ask for encoding-type=url. A server that ignores that omits the element EncodingType.
std::string DecodeKey(const XmlElement& page, const std::string& text) {
  return page.TextOf("EncodingType") == "url" ? http::Unescape(text).value_or(text) : text;
}

/// The timeout of an attempt is this time, plus the time to transfer its bytes at
/// kBytesPerSecondMin.
constexpr std::chrono::seconds kAttemptBaseTimeout{30};
constexpr std::size_t kBytesPerSecondMin = 64 << 10;
/// A server may copy every part before it responds to the completion of an upload.
constexpr std::chrono::minutes kCompleteUploadTimeout{15};
constexpr std::chrono::milliseconds kFirstPause{250};
constexpr std::chrono::seconds kPauseMax{20};
/// An endpoint that has never responded is probably wrong, so it gets fewer attempts.
constexpr std::uint64_t kFirstContactAttempts = 3;
/// A page of a listing has up to 1,000 keys of up to 1 KiB, which escaping can make larger.
constexpr std::size_t kXmlBytesMax = 8 << 20;
/// This ends a listing that a faulty server never finishes.
constexpr std::size_t kPagesMax = 10'000;
constexpr std::size_t kMessageBytesMax = 300;

constexpr std::array kTransientStatuses{408, 429, 500, 502, 503, 504};
constexpr std::array<std::string_view, 7> kTransientCodes{
    "BadDigest", "IncompleteBody",           "InternalError", "OperationAborted", "RequestTimeout",
    "SlowDown",  "XAmzContentSHA256Mismatch"};

/// Other names differ between stores: ARCHIVE is cold in Tencent COS, but not in Google's store.
constexpr std::array<std::string_view, 2> kColdClasses{"GLACIER", "DEEP_ARCHIVE"};
constexpr std::array<std::string_view, 7> kReadableClasses{
    "", "STANDARD", "STANDARD_IA", "ONEZONE_IA", "IA", "GLACIER_IR", "REDUCED_REDUNDANCY"};
constexpr std::string_view kColdObjectCode = "InvalidObjectState";
/// These mark the temporary copy of a cold object.
constexpr std::array<std::string_view, 3> kRetrievalHeaders{"x-amz-restore", "x-oss-restore",
                                                            "x-cos-restore"};

/// Parses "bytes 0-9/443". Returns the object's size if the range has that start and length.
std::optional<std::uint64_t> SizeInContentRange(std::string_view header, std::uint64_t offset,
                                                std::uint64_t length) {
  const std::string start =
      "bytes " + std::to_string(offset) + "-" + std::to_string(offset + length - 1) + "/";
  if (length == 0 || !header.starts_with(start)) return std::nullopt;
  const std::optional<std::uint64_t> size = ParseUnsigned(header.substr(start.size()));
  return size >= offset + length ? size : std::nullopt;
}

}  // namespace

struct Client::Call {
  std::string action;  ///< For errors, as in "cannot read".
  std::string object;  ///< The key or prefix that errors name.
  Request request;
  Body body = nullptr;
  std::string_view required_element =
      {};                                ///< If set, the root of the XML that a success must have.
  std::string_view tolerated_code = {};  ///< An error code that the caller handles.
  std::size_t download_bytes = 0;
  Duration time = kAttemptBaseTimeout;
};

struct Client::Reply {
  http::ClientResponse response;
  std::string code;  ///< The code in an error's body, such as "NoSuchKey".
  XmlElement xml{};  ///< Of a refusal, and of a call with a required element.
};

Client::Client(const Clock& clock, Random& random, std::unique_ptr<http::Sender> sender,
               Settings settings)
    : clock_(clock), random_(random), sender_(std::move(sender)), settings_(std::move(settings)) {}

std::string Client::UrlOf(std::string_view key) const {
  return "s3://" + settings_.bucket + "/" + std::string(key);
}

std::unexpected<Error> Client::Failure(const Call& call, const std::string& cause) const {
  return Fail(ErrorCode::kUnavailable,
              "cannot " + call.action + " " + UrlOf(call.object) + ": " + cause);
}

// Only the code and the message are quoted, because the other elements can repeat the request's
// headers.
std::string Client::DescribeRefusal(const Reply& reply, const Credentials& credentials) const {
  const http::ClientResponse& response = reply.response;
  std::string text = reply.code;
  if (const std::string message = reply.xml.TextOf("Message"); !message.empty()) {
    text += ": " + message.substr(0, message.find_last_not_of('.') + 1);
  }
  const std::string region(response.headers.Get("x-amz-bucket-region").value_or(""));
  if (!region.empty() && region != settings_.region) text += "; set AWS_REGION to " + region;
  for (const std::string& secret : {credentials.session_token, credentials.secret}) {
    if (!secret.empty() && text.find(secret) != text.npos) text = "(the text quotes a credential)";
  }
  return settings_.host + " responded with " + std::to_string(response.status) + " " +
         (text.empty() ? http::StatusText(response.status) : text.substr(0, kMessageBytesMax));
}

std::string Client::AdviceFor(const Call& call, const Reply& reply) const {
  // The codes of Aliyun OSS and Tencent COS.
  if (reply.code == "SecondLevelDomainForbidden" || reply.code == "PathStyleDomainForbidden") {
    return "; set AWS_S3_ADDRESSING_STYLE=virtual, or backup.s3.addressingStyle=virtual in the "
           "Helm chart";
  }
  if (reply.code == kColdObjectCode) {
    return "; retrieve the object from cold storage with the store's own tools, and repeat the "
           "command";
  }
  const bool is_write = call.request.method == "PUT" || call.request.method == "POST";
  if (reply.code != "AccessDenied" || !is_write) return "";
  return settings_.encryption_headers.empty()
             ? "; check the permissions, and set AWS_S3_SSE if the bucket's policy demands "
               "encryption"
             : "; check the permissions, also for KMS, and that the bucket's policy allows the "
               "values of AWS_S3_SSE and AWS_S3_SSE_KMS_KEY_ID";
}

Result<Client::Reply> Client::Send(const Call& call, const CallOptions& options) {
  Duration pause = kFirstPause;
  for (std::uint64_t attempt = 1;; ++attempt) {
    Result<std::string> body = call.body ? call.body() : std::string();
    if (!body) return std::unexpected(body.error());
    const std::size_t bytes = body->size() + call.download_bytes;
    Settings current = settings_;
    if (current.credential_process) {
      Result<Credentials> keys = current.credential_process->Get(clock_.WallNow());
      if (!keys) return Failure(call, keys.error().message);
      current.credentials = std::move(*keys);
    }
    http::ClientRequest request = Sign(current, call.request, std::move(*body), clock_.WallNow());
    if (const Status permitted = options.before_attempt ? options.before_attempt() : Status();
        !permitted) {
      return std::unexpected(permitted.error());
    }
    request.deadline = clock_.Now() + call.time + std::chrono::seconds(bytes / kBytesPerSecondMin);
    request.max_response_bytes = std::max(call.download_bytes, kXmlBytesMax);
    Result<http::ClientResponse> response = http::Fetch(*sender_, std::move(request));

    std::string cause;
    bool is_transient = true;
    if (!response) {
      const ErrorCode code = response.error().code;
      is_transient = code != ErrorCode::kInvalid && code != ErrorCode::kExhausted;
      cause = response.error().message;
    } else {
      has_responded_ = true;
      Reply reply{std::move(*response), ""};
      const int status = reply.response.status;
      const bool is_ok = status >= 200 && status < 300;
      // The completion of an upload can fail after the server has sent the status 200.
      if (is_ok && call.required_element.empty()) return reply;
      reply.xml = ParseXml(reply.response.body);
      if (is_ok && reply.xml.name == call.required_element) return reply;
      reply.code = reply.xml.TextOf("Code");
      if (!reply.code.empty() && reply.code == call.tolerated_code) return reply;
      if (status == 416 && call.download_bytes > 0) return reply;
      is_transient = is_ok || std::ranges::contains(kTransientStatuses, status) ||
                     std::ranges::contains(kTransientCodes, reply.code);
      cause = is_ok && reply.code.empty()
                  ? "the response of " + settings_.host + " is incomplete, or is not that of S3"
                  : DescribeRefusal(reply, current.credentials) + AdviceFor(call, reply);
      // Stores differ in their codes for a wrong key, and some report a malformed header.
      if (status == 400 || status == 401 || status == 403) {
        cause += AdviceForRefusedKeys(current.credentials);
      }
    }
    const std::uint64_t attempts =
        has_responded_ ? settings_.attempts : std::min(settings_.attempts, kFirstContactAttempts);
    if (!is_transient || !options.retries || attempt >= attempts) {
      if (attempt > 1) cause += " (" + std::to_string(attempt) + " attempts)";
      if (!has_responded_) cause += "; check AWS_ENDPOINT_URL and, for TLS, AWS_CA_BUNDLE";
      return Failure(call, cause);
    }
    const auto jitter = random_.Below(static_cast<std::uint64_t>(pause.count() / 2));
    SleepFor(clock_, pause - Duration(jitter));
    pause = std::min<Duration>(2 * pause, kPauseMax);
  }
}

Result<Listing> Client::List(const std::string& prefix, const CallOptions& options) {
  Call call{.action = "list",
            .object = prefix,
            .request = {.query = {{"delimiter", "/"},
                                  {"encoding-type", "url"},
                                  {"list-type", "2"},
                                  {"prefix", prefix}}},
            .required_element = "ListBucketResult"};
  Listing listing;
  std::set<std::string> tokens{""};
  while (tokens.size() <= kPagesMax) {
    const Result<Reply> reply = Send(call, options);
    if (!reply) return std::unexpected(reply.error());
    const XmlElement& xml = reply->xml;
    for (const XmlElement* entry : xml.All("Contents")) {
      std::string key = DecodeKey(xml, entry->TextOf("Key"));
      const std::optional<std::uint64_t> size = ParseUnsigned(entry->TextOf("Size"));
      const auto modified = ParseGoTime(entry->TextOf("LastModified")).value_or(std::nullopt);
      if (!size || !key.starts_with(prefix)) return Failure(call, "the listing is malformed");
      if (key.find('/', prefix.size()) != key.npos) continue;
      listing.objects.push_back(
          {std::move(key), *size, modified.value_or(WallTime()), entry->TextOf("StorageClass")});
    }
    for (const XmlElement* entry : xml.All("CommonPrefixes")) {
      std::string folder = DecodeKey(xml, entry->TextOf("Prefix"));
      if (folder.starts_with(prefix)) listing.folders.push_back(std::move(folder));
    }
    if (xml.TextOf("IsTruncated") != "true") return listing;
    const std::string token = xml.TextOf("NextContinuationToken");
    if (!tokens.insert(token).second) break;
    call.request.query["continuation-token"] = token;
  }
  return Failure(call, "the server does not finish the listing");
}

Result<Range> Client::Get(const std::string& key, std::uint64_t offset, std::size_t size) {
  const std::string range =
      "bytes=" + std::to_string(offset) + "-" + std::to_string(offset + size - 1);
  const Call call{.action = "read",
                  .object = key,
                  .request = {.key = key, .headers = {{"range", range}}},
                  .tolerated_code = "NoSuchKey",
                  .download_bytes = size};
  Result<Reply> reply = Send(call, {});
  if (!reply) return std::unexpected(reply.error());
  if (reply->code == call.tolerated_code)
    return Fail(ErrorCode::kNotFound, UrlOf(key) + " does not exist");
  http::ClientResponse& response = reply->response;
  // An empty object has no first byte, so the server responds with 416 (Range Not Satisfiable).
  if (response.status == 416 && offset == 0) return Range();
  // Some servers send a range with the status 200, so only Content-Range identifies a partial
  // response.
  std::optional<std::uint64_t> object_size;
  if (const auto header = response.headers.Get("Content-Range")) {
    object_size = SizeInContentRange(*header, offset, response.body.size());
  } else if (offset == 0 && response.status == 200) {
    object_size = response.body.size();
  }
  if (!object_size) return Failure(call, "the server did not send the requested range");
  return Range{std::move(response.body), *object_size,
               std::string(response.headers.Get("ETag").value_or(""))};
}

Result<bool> Client::IsCold(const std::string& key, std::string_view storage_class) {
  const auto is_its_class = [&](std::string_view name) {
    return EqualsIgnoreCase(name, storage_class);
  };
  if (std::ranges::any_of(kReadableClasses, is_its_class)) return false;
  if (std::ranges::any_of(kColdClasses, is_its_class)) return true;
  const Call call{.action = "read",
                  .object = key,
                  .request = {.key = key, .headers = {{"range", "bytes=0-0"}}},
                  .tolerated_code = kColdObjectCode};
  return Send(call, {}).transform([](const Reply& reply) {
    const auto has = [&](std::string_view name) {
      return reply.response.headers.Get(name).has_value();
    };
    return reply.code == kColdObjectCode || std::ranges::any_of(kRetrievalHeaders, has);
  });
}

Status Client::Put(const std::string& key, const Body& body, const CallOptions& options) {
  const Call call{"write", key, {"PUT", key, {}, settings_.encryption_headers}, body};
  return Send(call, options).transform([](auto&&) {});
}

Status Client::Delete(const std::string& key, const CallOptions& options) {
  const Call call{
      .action = "delete", .object = key, .request = {"DELETE", key}, .tolerated_code = "NoSuchKey"};
  return Send(call, options).transform([](auto&&) {});
}

Result<Upload> Client::BeginUpload(const std::string& key) {
  const Call call{.action = "write",
                  .object = key,
                  .request = {"POST", key, {{"uploads", ""}}, settings_.encryption_headers},
                  .required_element = "InitiateMultipartUploadResult"};
  return Send(call, {}).transform(
      [&key](const Reply& reply) { return Upload{key, reply.xml.TextOf("UploadId")}; });
}

Result<std::string> Client::PutPart(const Upload& upload, std::size_t number, const Body& body,
                                    const CallOptions& options) {
  const Call call{
      "write",
      upload.key,
      {"PUT", upload.key, {{"partNumber", std::to_string(number)}, {"uploadId", upload.id}}},
      body};
  const Result<Reply> reply = Send(call, options);
  if (!reply) return std::unexpected(reply.error());
  const std::optional<std::string_view> etag = reply->response.headers.Get("ETag");
  if (!etag) return Failure(call, "the response to a part has no ETag");
  return std::string(*etag);
}

Status Client::CompleteUpload(const Upload& upload, const std::vector<std::string>& etags,
                              std::uint64_t size, const CallOptions& options) {
  std::string xml = R"(<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
  for (std::size_t i = 0; i < etags.size(); ++i) {
    xml += "<Part><PartNumber>" + std::to_string(i + 1) + "</PartNumber><ETag>" +
           XmlEscape(etags[i]) + "</ETag></Part>";
  }
  xml += "</CompleteMultipartUpload>";
  const Call call{.action = "write",
                  .object = upload.key,
                  .request = {"POST",
                              upload.key,
                              {{"uploadId", upload.id}},
                              {{"content-type", "application/xml"}}},
                  .body = [&xml] { return xml; },
                  .required_element = "CompleteMultipartUploadResult",
                  .tolerated_code = "NoSuchUpload",
                  .time = kCompleteUploadTimeout};
  // NoSuchUpload can mean that an attempt without a response has succeeded. The object's size shows
  // whether it has, and also reveals a server that has dropped a part.
  const Result<Reply> reply = Send(call, options);
  if (!reply) return std::unexpected(reply.error());
  const Result<Range> stored = Get(upload.key, 0, 1);
  if (!stored && stored.error().code != ErrorCode::kNotFound)
    return std::unexpected(stored.error());
  if (stored && stored->object_size == size) return {};
  return Failure(call, "the server has lost the upload, or a part of it");
}

Status Client::AbortUpload(const Upload& upload, const CallOptions& options) {
  const Call call{.action = "abort the upload of",
                  .object = upload.key,
                  .request = {"DELETE", upload.key, {{"uploadId", upload.id}}},
                  .tolerated_code = "NoSuchUpload"};
  return Send(call, options).transform([](auto&&) {});
}

Result<std::vector<Upload>> Client::ListUploads(const std::string& prefix) {
  Call call{.action = "list the unfinished uploads in",
            .object = prefix,
            .request = {.query = {{"encoding-type", "url"}, {"prefix", prefix}, {"uploads", ""}}},
            .required_element = "ListMultipartUploadsResult"};
  std::vector<Upload> uploads;
  std::set<std::pair<std::string, std::string>> markers{{"", ""}};
  while (markers.size() <= kPagesMax) {
    const Result<Reply> reply = Send(call, {});
    if (!reply) return std::unexpected(reply.error());
    const XmlElement& xml = reply->xml;
    for (const XmlElement* entry : xml.All("Upload")) {
      Upload upload{DecodeKey(xml, entry->TextOf("Key")), entry->TextOf("UploadId")};
      // Without an id, the request that aborts the upload could delete the object.
      if (upload.key.starts_with(prefix) && !upload.id.empty())
        uploads.push_back(std::move(upload));
    }
    // MinIO takes a prefix for a whole key. Without one, recent versions list the uploads that
    // began since the server started.
    if (uploads.empty() && call.request.query["prefix"].ends_with('/') &&
        reply->response.headers.Get("Server").value_or("").starts_with("MinIO")) {
      call.request.query["prefix"].clear();
      continue;
    }
    if (xml.TextOf("IsTruncated") != "true") return uploads;
    const auto [marker, is_new] = markers.emplace(DecodeKey(xml, xml.TextOf("NextKeyMarker")),
                                                  xml.TextOf("NextUploadIdMarker"));
    if (!is_new) break;
    call.request.query["key-marker"] = marker->first;
    call.request.query["upload-id-marker"] = marker->second;
  }
  return Failure(call, "the server does not finish the listing");
}

}  // namespace almanac::s3
