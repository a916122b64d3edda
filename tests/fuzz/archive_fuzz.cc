// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A shard's archive, and the tar inside it, which mutations seldom reach through gzip's checksum.
#include "backup/archive.h"

#include <string>
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "testing/faulty_file_system.h"

namespace almanac::fuzz {

void RunOne(std::string_view input) {
  testing::FaultyFileSystem files;
  CHECK(files.MakeDirectory("/scratch"));
  const backup::ShardFileOptions options{files, "/scratch", tsm::CheckDepth::kValues, {}, 200};
  const auto check = [](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
    std::string bytes;
    CHECK(!name.is_tombstone && tsm::ReadAppending(content, size, &bytes));
    Result<tsm::FileReader> reader = tsm::FileReader::Open(bytes);
    CHECK(reader && tsm::Check(*reader, tsm::CheckDepth::kValues), "a damaged file was passed on");
    return Status();
  };
  tsm::MemorySource gzip(input);
  static_cast<void>(ReadArchive(gzip, {"db", "rp", ShardId(1), "a", 0, {}}, options, check));
  tsm::MemorySource tar(input);
  static_cast<void>(ReadShardFiles(tar, "db/rp/1/", options, check));
}

}  // namespace almanac::fuzz
