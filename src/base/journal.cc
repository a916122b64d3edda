// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/journal.h"

#include <string>

#include <sys/stat.h>
#include <unistd.h>

namespace almanac::log {
namespace {

bool g_is_journal = false;

}  // namespace

void DetectJournal(std::string_view journal_stream) {
  struct stat stream{};
  g_is_journal =
      ::fstat(STDERR_FILENO, &stream) == 0 &&
      journal_stream == std::to_string(stream.st_dev) + ":" + std::to_string(stream.st_ino);
}

bool IsJournal() { return g_is_journal; }

std::string_view JournalPrefix(Level level) {
  if (!g_is_journal) return "";
  switch (level) {
    case Level::kDebug:
      return "<7>";
    case Level::kInfo:
      return "<6>";
    case Level::kWarn:
      return "<4>";
    case Level::kError:
      break;
  }
  return "<3>";
}

ErrorsByDefault::int_type ErrorsByDefault::overflow(int_type byte) {
  if (traits_type::eq_int_type(byte, traits_type::eof())) return traits_type::not_eof(byte);
  const char character = traits_type::to_char_type(byte);
  if (is_line_start_ && character != '<') {
    const std::string_view prefix = JournalPrefix(Level::kError);
    target_.sputn(prefix.data(), static_cast<std::streamsize>(prefix.size()));
  }
  is_line_start_ = character == '\n';
  return target_.sputc(character);
}

}  // namespace almanac::log
