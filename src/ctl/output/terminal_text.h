// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The last thing before the terminal: nothing that the tool prints is a command to it.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <sstream>

namespace almanac::ctl {

class LiveLine;

/// Passes text on as PrintableText(), but for line ends and tabs. Names, addresses and whole error
/// texts come from arguments and from servers. Holds what it is given until it is flushed, or, with
/// `by_line`, until its line ends: for people. What goes into a pipe goes at once, so that a reader
/// who has seen enough does not end this program in the middle.
class TerminalText final : public std::ostream {
 public:
  /// `target` outlives it. So does `live_line`, if any, which is erased before text is passed on.
  explicit TerminalText(std::ostream& target, bool by_line = false, LiveLine* live_line = nullptr)
      : std::ostream(nullptr), buffer_(target, by_line, live_line) {
    rdbuf(&buffer_);
  }
  ~TerminalText() override { flush(); }

 private:
  class Buffer final : public std::stringbuf {
   public:
    Buffer(std::ostream& target, bool by_line, LiveLine* live_line)
        : std::stringbuf(std::ios::out),
          target_(target),
          by_line_(by_line),
          live_line_(live_line) {}

   private:
    std::streamsize xsputn(const char* text, std::streamsize size) override;
    int sync() override;
    std::ostream& target_;
    const bool by_line_;
    LiveLine* const live_line_;
  };
  Buffer buffer_;
};

}  // namespace almanac::ctl
