// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Tests of the small pieces of base that have no test file of their own.
#include <set>

#include <sys/wait.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/os/loopback.h"
#include "base/random.h"
#include "base/strong_id.h"
#include "base/text/hex.h"

namespace almanac {
namespace {

TEST(Crc32c, AgreesWithThePublishedCheckValue) { EXPECT_EQ(Crc32c("123456789"), 0xE3069283U); }

TEST(Crc32c, ContinuesFromASeed) {
  const std::string text = "a record in two pieces, of odd length";
  for (std::size_t cut = 0; cut <= text.size(); ++cut) {
    EXPECT_EQ(Crc32c(text.substr(cut), Crc32c(text.substr(0, cut))), Crc32c(text));
  }
}

TEST(Bytes, ReadsWhatWasWritten) {
  std::string out;
  ByteWriter writer(&out);
  writer.U8(7);
  writer.U32(0xDEADBEEF);
  writer.U64(1ULL << 63);
  writer.Bytes("text");
  ByteReader reader(out);
  EXPECT_EQ(reader.U8(), 7);
  EXPECT_EQ(reader.U32(), 0xDEADBEEFU);
  EXPECT_EQ(reader.U64(), 1ULL << 63);
  EXPECT_EQ(reader.Bytes(), "text");
  EXPECT_TRUE(reader.AtEnd());
}

TEST(Bytes, NeverReadsPastTheEnd) {
  std::string out;
  ByteWriter(&out).U32(100);
  ByteReader reader(out);
  EXPECT_EQ(reader.Bytes(), "");
  EXPECT_FALSE(reader.ok());
  EXPECT_EQ(reader.U64(), 0U);
}

TEST(Loopback, AllItsHostsAreOneUnlessThatLeavesOpenWhoIsMeant) {
  const std::vector<std::string> known = {"127.0.0.1:8091", "127.0.0.1:9091", "meta1:8091"};
  EXPECT_EQ(FindAddress(known, "localhost:8091"), "127.0.0.1:8091");
  EXPECT_EQ(FindAddress(known, "[::1]:9091"), "127.0.0.1:9091");
  EXPECT_EQ(FindAddress(known, "meta1:8091"), "meta1:8091");
  for (const char* other : {"localhost:1", "localhost", "meta2:8091", "meta1:9091", ""}) {
    EXPECT_EQ(FindAddress(known, other), "") << other;
  }
  const std::vector<std::string> alike = {"127.0.0.1:8091", "127.0.0.2:8091"};
  EXPECT_EQ(FindAddress(alike, "127.0.0.2:8091"), "127.0.0.2:8091");
  EXPECT_EQ(FindAddress(alike, "localhost:8091"), "");
}

TEST(Digest, DependsOnOrderAndOnBoundaries) {
  const auto of = [](std::string_view a, std::string_view b) {
    return DigestBuilder().Add(a).Add(b).Finish();
  };
  EXPECT_EQ(of("ab", "c"), of("ab", "c"));
  EXPECT_NE(of("ab", "c"), of("a", "bc"));
  EXPECT_NE(of("ab", "c"), of("c", "ab"));
  EXPECT_NE(of("", ""), DigestBuilder().Add("").Finish());
}

TEST(Hex, GoesThereAndBack) {
  const std::string bytes("\x00\xff\x10", 3);
  EXPECT_EQ(HexEncode(bytes), "00ff10");
  EXPECT_EQ(HexDecode("00FF10").value(), bytes);
  EXPECT_FALSE(HexDecode("0"));
  EXPECT_FALSE(HexDecode("zz"));
}

TEST(Random, SameSeedGivesTheSameNumbers) {
  SeededRandom a(42);
  SeededRandom b(42);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(a.Next(), b.Next());
  EXPECT_EQ(a.Below(0), 0U);
  EXPECT_LT(a.Below(10), 10U);
}

TEST(StrongId, OrdersAndCountsUp) {
  EXPECT_LT(LogIndex(1), LogIndex(2));
  EXPECT_EQ(LogIndex(1).Next(), LogIndex(2));
}

/// Ids of clients come from here: two processes with the same would be taken for one.
TEST(SystemRandom, ChildrenOfOneProcessDrawDifferently) {
  SystemRandom random;
  (void)random.Next();  // From now on there is a stock.
  std::set<std::uint64_t> drawn;
  for (int i = 0; i < 3; ++i) {
    int pipe[2] = {};
    ASSERT_EQ(::pipe(pipe), 0);
    const pid_t child = ::fork();
    if (child == 0) {
      const std::uint64_t number = random.Next();
      ::_exit(::write(pipe[1], &number, sizeof number) == sizeof number ? 0 : 1);
    }
    std::uint64_t number = 0;
    EXPECT_EQ(::read(pipe[0], &number, sizeof number), static_cast<ssize_t>(sizeof number));
    drawn.insert(number);
    EXPECT_EQ(::waitpid(child, nullptr, 0), child);
    ::close(pipe[0]);
    ::close(pipe[1]);
  }
  drawn.insert(random.Next());
  EXPECT_EQ(drawn.size(), 4U);
}

}  // namespace
}  // namespace almanac
