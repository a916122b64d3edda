// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/usage/usage_reader.h"

#include <functional>

#include "backup/archive.h"
#include "backup/field_types.h"
#include "backup/shard_files.h"

namespace almanac::backup {

Status UsageReader::ReadCopy(const datanode::Client& client, datanode::Witness& witness,
                             const ChosenCopy& copy) {
  return ReadCopyFiles(client, witness, copy, options_, on_read_,
                       std::bind_front(&UsageReader::AddFile, this));
}

Status UsageReader::ReadArchivedShard(Store& store, const ShardArchives& archives) {
  const auto add = [this](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
    tsm::FunctionSource counted = WithReadCallback(content, on_read_);
    return CheckAndFilterFile(name, size, counted, {}, options_,
                              std::bind_front(&UsageReader::AddFile, this));
  };
  NewerArchives seen;
  return ReadArchives(store, archives, options_, add, &seen);
}

Status UsageReader::AddFile(const SpooledFile& file) {
  return ForEachKey(file, [this](const tsm::IndexReader& index) {
    breakdown_.Add(index.key(), index.entries());
  });
}

}  // namespace almanac::backup
