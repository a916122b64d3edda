// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes a generated shard into a directory, for `./dev bench reads`, and prints its number of
// values.
//
// Usage: almanac-write-shard DIRECTORY SERIES TIMES START INTERVAL LAYOUT MISSING_PER_MILLE
// LAYOUT 0 is one compacted file; any other is a variant of seven generations.
#include <cstdint>
#include <fstream>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "testing/kits/shard_generator.h"

int main(int argc, char** argv) {
  using almanac::Status;
  namespace testing = almanac::testing;
  const std::vector<std::string> words(argv, argv + argc);
  if (words.size() != 8) {
    std::cerr
        << "usage: almanac-write-shard DIRECTORY SERIES TIMES START INTERVAL LAYOUT MISSING\n";
    return 2;
  }
  const std::uint64_t variant = std::stoull(words[6]);
  testing::ShardLayout layout =
      variant == 0 ? testing::ShardLayout{{{1, 4}}} : testing::WeeklyLayout(variant - 1);
  layout.missing_per_mille = std::stoull(words[7]);
  layout.has_overwrites = true;
  // A node ends a file at 2 GiB, and reports its size in 32 bits. A value takes about 13 bytes.
  layout.file_values_max = 160'000'000;
  const auto values = testing::GenerateShard(
      {std::stoull(words[2]), std::stoull(words[3]), std::stoll(words[4]), std::stoll(words[5])},
      layout, [&](const almanac::tsm::FileName& name) {
        const std::string path = words[1] + "/" + almanac::tsm::FormatFileName(name);
        return [path, file = std::make_shared<std::ofstream>(path, std::ios::binary)](
                   std::string_view bytes) -> Status {
          if (*file << bytes << std::flush) return {};
          return almanac::Fail(almanac::ErrorCode::kUnavailable, "cannot write " + path);
        };
      });
  if (!values) {
    std::cerr << values.error().message << "\n";
    return 1;
  }
  std::cout << *values << "\n";
}
