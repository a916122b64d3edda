// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Questions and answers: nobody waits for input that nobody needs, and nothing is held back.
//
// Layer: ctl (test).
#include "ctl/prompt_input.h"

#include <array>
#include <sstream>
#include <string_view>

#include <fcntl.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include "ctl/output/terminal_text.h"

namespace almanac::ctl {
namespace {

/// A pipe whose other end stays open: more may come at any time.
class OpenPipe : public ::testing::Test {
 protected:
  OpenPipe() { EXPECT_EQ(::pipe2(ends_.data(), O_NONBLOCK), 0); }
  ~OpenPipe() override {
    for (const int end : ends_) ::close(end);
  }
  void Type(std::string_view text) {
    ASSERT_EQ(::write(ends_[1], text.data(), text.size()), static_cast<ssize_t>(text.size()));
  }
  std::array<int, 2> ends_{};
};

TEST_F(OpenPipe, AnAnswerIsThereWithItsLine) {
  PromptInput in(ends_[0]);
  Type("y\nmore\nand more");
  EXPECT_EQ(ReadAnswer(in), "y");
  EXPECT_TRUE(in.good()) << "it asked for more, and would have waited for it";
  Type("n\r\n");
  EXPECT_EQ(ReadAnswer(in), "n") << "not what was typed before the question";
}

/// `yes | influxd-ctl leave` answers both questions.
TEST_F(OpenPipe, EveryQuestionTakesItsPiece) {
  PromptInput in(ends_[0]);
  std::string yes;
  while (yes.size() < 16384) yes += "y\n";
  Type(yes);
  EXPECT_EQ(ReadAnswer(in), "y");
  EXPECT_EQ(ReadAnswer(in), "y");
}

TEST(TerminalText, ALineIsOutAsSoonAsItEnds) {
  std::ostringstream terminal;
  TerminalText out(terminal, /*by_line=*/true);
  out << "Removing " << "a node...\n";
  EXPECT_EQ(terminal.str(), "Removing a node...\n");
  std::ostringstream pipe;
  TerminalText held(pipe);
  held << "one line\n";
  EXPECT_EQ(pipe.str(), "");
}

}  // namespace
}  // namespace almanac::ctl
