// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/server/message_stream.h"

#include <algorithm>
#include <utility>

#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/buffer_body.hpp>
#include <boost/beast/http/serializer.hpp>

namespace almanac::http {

class MessageParser::Engine {
 public:
  virtual ~Engine() = default;
  virtual Result<std::size_t> Parse(std::string_view bytes, const ByteSink& body) = 0;
  virtual void NoteEnd() = 0;

  MessageHead head;
  std::size_t head_bytes = 0;
  bool has_head = false;
  bool is_complete = false;
};

class MessageWriter::Engine {
 public:
  virtual ~Engine() = default;
  virtual void Add(std::string_view bytes, bool has_more) = 0;
};

namespace {

namespace beast_http = boost::beast::http;
using BeastText = boost::beast::string_view;
using BeastError = boost::beast::error_code;

/// Beast's fields can hold no longer name or value.
constexpr std::size_t kFieldBytesMax = 65'000;
constexpr std::size_t kStreamedFieldsMax = 1000;

/// Go's server copies control characters into a header, as into the error for a line of points,
/// and Beast would reject that response. The result has the same length, and may point into `room`.
std::string_view MendHead(std::string_view bytes, std::string* room) {
  const auto is_control = [](char c) {
    return (static_cast<unsigned char>(c) < ' ' && c != '\t' && c != '\r' && c != '\n') ||
           c == 0x7F;
  };
  const std::string_view head = bytes.substr(0, bytes.find("\r\n\r\n"));
  if (std::ranges::none_of(head, is_control)) return bytes;
  *room = bytes;
  std::replace_if(room->data(), room->data() + head.size(), is_control, '?');
  return *room;
}

template <bool kIsRequest>
class ParserEngine final : public MessageParser::Engine,
                           private beast_http::basic_parser<kIsRequest> {
 public:
  ParserEngine(std::size_t head_bytes_max, bool lacks_body) : head_bytes_max_(head_bytes_max) {
    // Beast's own limit on the head depends on how its bytes arrive.
    this->header_limit(0xFFFFFFFF);
    this->body_limit(boost::none);
    this->skip(lacks_body);
  }

  Result<std::size_t> Parse(std::string_view bytes, const ByteSink& body) override {
    body_ = &body;
    const bool had_head = has_head;
    std::string mended;
    if (!had_head && !kIsRequest) bytes = MendHead(bytes, &mended);
    std::size_t used = 0;
    BeastError error;
    while (!error && used < bytes.size() && !is_complete && has_head == had_head) {
      used += this->put(boost::asio::const_buffer(bytes.data() + used, bytes.size() - used), error);
    }
    const bool needs_more = error == beast_http::error::need_more;
    if (!had_head) head_bytes += used;
    const std::size_t waiting = needs_more ? bytes.size() - used : 0;
    if (error == beast_http::error::header_limit ||
        (had_head ? 0 : head_bytes) + waiting > head_bytes_max_) {
      return Fail(ErrorCode::kExhausted, "the head of the message is too large");
    }
    if (needs_more && !had_head && bytes.contains("\n\n"))
      error = beast_http::error::bad_line_ending;
    if (error && error != beast_http::error::need_more)
      return Fail(ErrorCode::kInvalid, "malformed HTTP: " + error.message());
    return used;
  }

  void NoteEnd() override {
    BeastError error;
    if (has_head && !is_complete) this->put_eof(error);
  }

 private:
  void on_request_impl(beast_http::verb /*verb*/, BeastText method, BeastText target, int version,
                       BeastError& /*error*/) override {
    head.method.assign(method.data(), method.size());
    head.target.assign(target.data(), target.size());
    head.version = static_cast<unsigned>(version);
  }
  void on_response_impl(int status, BeastText /*reason*/, int version,
                        BeastError& /*error*/) override {
    head.status = status;
    head.version = static_cast<unsigned>(version);
  }
  void on_field_impl(beast_http::field field, BeastText name, BeastText value,
                     BeastError& error) override {
    using enum beast_http::field;
    const std::string_view text(value.data(), value.size());
    if (has_head || field == connection || field == content_length) return;  // Or a trailer.
    if (field == transfer_encoding) {
      // The next hop must not find another end of the message.
      if (!EqualsIgnoreCase(text, "chunked") || head.version < 11) {
        error = beast_http::error::bad_transfer_encoding;
      }
    } else if (name.size() > kFieldBytesMax || text.size() > kFieldBytesMax ||
               head.headers.size() == kStreamedFieldsMax) {
      error = beast_http::error::header_limit;
    } else {
      head.headers.Add({name.data(), name.size()}, text);
    }
  }
  void on_header_impl(BeastError& /*error*/) override {
    has_head = true;
    head.keeps_alive = this->keep_alive();
    head.is_chunked = this->chunked();
    if (const auto length = this->content_length()) head.length = *length;
  }
  void on_body_init_impl(const boost::optional<std::uint64_t>& /*length*/,
                         BeastError& /*error*/) override {}
  std::size_t on_body_impl(BeastText bytes, BeastError& /*error*/) override {
    (*body_)({bytes.data(), bytes.size()});
    return bytes.size();
  }
  void on_chunk_header_impl(std::uint64_t /*size*/, BeastText /*extensions*/,
                            BeastError& /*error*/) override {}
  std::size_t on_chunk_body_impl(std::uint64_t /*left*/, BeastText bytes,
                                 BeastError& error) override {
    return on_body_impl(bytes, error);
  }
  void on_finish_impl(BeastError& /*error*/) override { is_complete = true; }

  const std::size_t head_bytes_max_;
  const ByteSink* body_ = nullptr;
};

template <bool kIsRequest>
class WriterEngine final : public MessageWriter::Engine {
 public:
  WriterEngine(const MessageHead& head, ByteSink sink) : sink_(std::move(sink)) {
    if constexpr (kIsRequest) {
      message_.method_string(head.method);
      message_.target(head.target);
    } else {
      message_.result(static_cast<unsigned>(head.status));
    }
    message_.version(head.version);
    for (const Header& header : head.headers) message_.insert(header.name, header.value);
    message_.keep_alive(head.keeps_alive);
    if (head.length) message_.content_length(*head.length);
    if (head.is_chunked) message_.chunked(true);
    serializer_.split(true);
    while (!serializer_.is_header_done() && Emit()) {
    }
  }

  void Add(std::string_view bytes, bool has_more) override {
    message_.body() = {bytes.empty() ? nullptr : const_cast<char*>(bytes.data()), bytes.size(),
                       has_more};
    while (!serializer_.is_done() && Emit()) {
    }
  }

 private:
  /// False once the serializer needs more of the body.
  bool Emit() {
    BeastError error;
    std::size_t size = 0;
    serializer_.next(error, [&](BeastError& /*error*/, const auto& buffers) {
      for (const auto buffer : boost::beast::buffers_range_ref(buffers)) {
        sink_({static_cast<const char*>(buffer.data()), buffer.size()});
        size += buffer.size();
      }
    });
    if (size > 0) serializer_.consume(size);
    return !error;
  }

  const ByteSink sink_;
  beast_http::message<kIsRequest, beast_http::buffer_body> message_;
  beast_http::serializer<kIsRequest, beast_http::buffer_body> serializer_{message_};
};

std::unique_ptr<MessageParser::Engine> NewParserEngine(MessageParser::Kind kind,
                                                       std::size_t head_bytes_max) {
  using enum MessageParser::Kind;
  if (kind == kRequest) return std::make_unique<ParserEngine<true>>(head_bytes_max, false);
  return std::make_unique<ParserEngine<false>>(head_bytes_max, kind == kResponseToHead);
}

std::unique_ptr<MessageWriter::Engine> NewWriterEngine(const MessageHead& head, ByteSink sink) {
  if (head.method.empty()) return std::make_unique<WriterEngine<false>>(head, std::move(sink));
  return std::make_unique<WriterEngine<true>>(head, std::move(sink));
}

}  // namespace

MessageParser::MessageParser(Kind kind, std::size_t head_bytes_max)
    : engine_(NewParserEngine(kind, head_bytes_max)) {}
MessageParser::~MessageParser() = default;

Result<std::size_t> MessageParser::Parse(std::string_view bytes, const ByteSink& body) {
  return engine_->Parse(bytes, body);
}
void MessageParser::NoteEnd() { engine_->NoteEnd(); }
bool MessageParser::has_head() const { return engine_->has_head; }
bool MessageParser::is_done() const { return engine_->is_complete; }
std::size_t MessageParser::head_bytes() const { return engine_->head_bytes; }
MessageHead& MessageParser::head() { return engine_->head; }

MessageWriter::MessageWriter(const MessageHead& head, ByteSink sink)
    : engine_(NewWriterEngine(head, std::move(sink))) {}
MessageWriter::~MessageWriter() = default;

void MessageWriter::AddBody(std::string_view bytes) {
  if (!bytes.empty()) engine_->Add(bytes, /*has_more=*/true);
}
void MessageWriter::End() { engine_->Add({}, /*has_more=*/false); }

}  // namespace almanac::http
