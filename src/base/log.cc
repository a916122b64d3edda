// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Formats one line of fields and hands it to spdlog, which owns levels, time stamps and the sink's
// lock.
#include "base/log.h"

#include <cstddef>
#include <cstdio>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <utility>

#include <unistd.h>

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include "base/check.h"
#include "base/journal.h"
#include "base/log_queue.h"
#include "base/text/utf8.h"

namespace almanac::log {
namespace {

Format g_format = Format::kLogfmt;  // Written by Configure() before other threads run.

spdlog::level::level_enum ToSpdlog(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarn:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

Level FromSpdlog(spdlog::level::level_enum level) {
  if (level >= spdlog::level::err) return Level::kError;
  if (level == spdlog::level::warn) return Level::kWarn;
  return level == spdlog::level::info ? Level::kInfo : Level::kDebug;
}

class StderrSink final : public spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    const std::string_view prefix = JournalPrefix(FromSpdlog(message.level));
    line.append(prefix.data(), prefix.data() + prefix.size());
    formatter_->format(message, line);
    WriteToStderr({line.data(), line.size()});
  }
  void flush_() override {}
};

spdlog::logger& Logger() {
  // Never destroyed: clients that are global variables log until the very end.
  static const auto& logger = *new std::shared_ptr<spdlog::logger>([] {
    auto made = std::make_shared<spdlog::logger>("almanac", std::make_shared<StderrSink>());
    made->set_pattern("ts=%Y-%m-%dT%H:%M:%S.%fZ %v", spdlog::pattern_time_type::utc);
    return made;
  }());
  return *logger;
}

struct Receiver {
  std::shared_mutex in_use;  ///< Shared by those who are in the sink.
  Sink take;                 ///< Guarded by in_use.
};

struct Current {
  std::mutex mutex;
  std::shared_ptr<Receiver> receiver;  ///< Null: stderr. Guarded by mutex.
};

/// Never destroyed, as the logger.
Current& TheCurrent() {
  static auto& current = *new Current();
  return current;
}

thread_local bool t_is_in_sink = false;

void AppendAscii(std::string& out, char c) {
  static constexpr char kHex[] = "0123456789abcdef";
  const auto u = static_cast<unsigned char>(c);
  if (c == '"' || c == '\\') {
    out += '\\';
    out += c;
  } else if (c == '\n') {
    out += "\\n";
  } else if (u < 0x20 || u == 0x7f) {
    out += "\\u00";
    out += kHex[u >> 4];
    out += kHex[u & 15];
  } else {
    out += c;
  }
}

/// What is no UTF-8 would make the line unreadable for whoever collects logs.
void AppendEscaped(std::string& out, std::string_view text) {
  while (!text.empty()) {
    const std::size_t bytes = Utf8CharacterBytes(text);
    if (bytes == 0) {
      out += "\\ufffd";
    } else if (bytes == 1) {
      AppendAscii(out, text[0]);
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes == 0 ? 1 : bytes);
  }
}

bool NeedsQuotes(std::string_view text) {
  if (text.empty()) return true;
  for (const char c : text) {
    const auto u = static_cast<unsigned char>(c);
    if (u <= 0x20 || c == '"' || c == '=' || c == '\\' || u >= 0x7f) return true;
  }
  return false;
}

void AppendValue(std::string& out, std::string_view text, bool always_quote) {
  if (!always_quote && !NeedsQuotes(text)) {
    out += text;
    return;
  }
  out += '"';
  AppendEscaped(out, text);
  out += '"';
}

/// " key=value"
void AppendPair(std::string& out, const Field& field) {
  out += ' ';
  out += field.key();
  out += '=';
  AppendValue(out, field.value(), false);
}

std::string Line(Level level, std::string_view message, std::initializer_list<Field> fields) {
  static constexpr const char* kNames[] = {"debug", "info", "warn", "error"};
  const bool json = g_format == Format::kJson;
  std::string out;
  out.reserve(256);  // Most lines fit.
  out += json ? "\"lvl\":\"" : "lvl=";
  out += kNames[static_cast<int>(level)];
  out += json ? "\",\"msg\":" : " msg=";
  AppendValue(out, message, json);
  for (const Field& field : fields) {
    if (!json) {
      AppendPair(out, field);
      continue;
    }
    out += ',';
    AppendValue(out, field.key(), true);
    out += ':';
    AppendValue(out, field.value(), true);
  }
  return out;
}

/// False: it is for stderr.
bool GiveToSink(Level level, std::string_view message, std::initializer_list<Field> fields) {
  if (t_is_in_sink) return false;
  std::shared_ptr<Receiver> receiver;
  std::shared_lock<std::shared_mutex> in_use;
  {
    const std::lock_guard lock(TheCurrent().mutex);
    receiver = TheCurrent().receiver;
    if (receiver == nullptr) return false;
    in_use = std::shared_lock(receiver->in_use);  // Never waits: it is the current one.
  }
  std::string line;
  AppendEscaped(line, message);
  for (const Field& field : fields) AppendPair(line, field);
  t_is_in_sink = true;
  bool is_taken = true;
  try {
    receiver->take(level, line);
  } catch (...) {
    is_taken = false;  // Who logs is in the middle of something else.
  }
  t_is_in_sink = false;
  return is_taken;
}

}  // namespace

void Configure(const Options& options) {
  g_format = options.format;
  if (g_format == Format::kAuto) g_format = ::isatty(2) != 0 ? Format::kConsole : Format::kLogfmt;
  Logger().set_level(ToSpdlog(options.level));
  if (g_format == Format::kJson) {
    Logger().set_pattern("{\"ts\":\"%Y-%m-%dT%H:%M:%S.%fZ\",%v}", spdlog::pattern_time_type::utc);
  } else if (g_format == Format::kConsole) {
    Logger().set_pattern("%Y-%m-%dT%H:%M:%S.%fZ %v", spdlog::pattern_time_type::utc);
  } else {
    Logger().set_pattern("ts=%Y-%m-%dT%H:%M:%S.%fZ %v", spdlog::pattern_time_type::utc);
  }
}

void SetSink(Sink sink, Level least) {
  CHECK(!t_is_in_sink, "SetSink was called from inside a log sink");
  std::shared_ptr<Receiver> receiver;
  if (sink) {
    receiver = std::make_shared<Receiver>();
    receiver->take = std::move(sink);
  }
  {
    const std::lock_guard lock(TheCurrent().mutex);
    TheCurrent().receiver.swap(receiver);
    Logger().set_level(ToSpdlog(least));
  }
  if (receiver == nullptr) return;
  // Nobody enters the one before any more; this waits for those who are in it. What it holds ends
  // here, not on the thread of whoever lets go of it last.
  const std::lock_guard ended(receiver->in_use);
  receiver->take = nullptr;
}

bool Enabled(Level level) { return Logger().should_log(ToSpdlog(level)); }

void Write(Level level, std::string_view message, std::initializer_list<Field> fields) {
  if (!Enabled(level) || GiveToSink(level, message, fields)) return;
  Logger().log(ToSpdlog(level), spdlog::string_view_t(Line(level, message, fields)));
}

}  // namespace almanac::log
