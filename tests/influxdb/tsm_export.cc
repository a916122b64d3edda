// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// tsm_export FILE...: prints the values of TSM files, without the deleted ones, as line
// protocol. A float is printed as "f" and its bits.
#include <iostream>
#include <string>
#include <string_view>

#include "base/os/posix_file_system.h"
#include "tsm/file_reader.h"
#include "tsm/tombstones.h"

namespace almanac::tsm {
namespace {

std::string ValueText(const Column& column, std::size_t i) {
  const std::uint64_t bits = column.values[i];
  switch (column.type) {
    case ValueType::kFloat:
      return "f" + std::to_string(bits);
    case ValueType::kInteger:
      return std::to_string(static_cast<std::int64_t>(bits)) + "i";
    case ValueType::kUnsigned:
      return std::to_string(bits) + "u";
    case ValueType::kBoolean:
      return bits != 0 ? "true" : "false";
    case ValueType::kString:
      break;
  }
  std::string text = "\"";
  for (const char c : column.string_at(i)) {
    if (c == '"' || c == '\\') text += '\\';
    text += c;
  }
  return text + "\"";
}

Status Export(FileSystem& files, const std::string& path) {
  const Result<std::string> tombstone_file =
      ReadFile(files, path.substr(0, path.rfind('.')) + ".tombstone", kTombstoneBytesMax);
  const Result<Tombstones> deleted = Tombstones::Parse(tombstone_file.value_or(""));
  if (!deleted) return std::unexpected(deleted.error());
  const Result<std::unique_ptr<File>> file = files.Open(path, OpenMode::kRead);
  Result<FileReader> reader =
      file.and_then([](const auto& open) { return FileReader::Open(*open); });
  if (!reader) return std::unexpected(reader.error());
  Column column;
  while (true) {
    const Result<const Block*> block = reader->Next();
    if (!block || *block == nullptr) return block.transform([](const Block*) {});
    if (Status decoded = Decode(**block, &column); !decoded) return decoded;
    std::string key((*block)->key);
    column.Remove(deleted->Of(key));
    key.replace(key.find(kFieldSeparator), kFieldSeparator.size(), " ");
    for (std::size_t i = 0; i < column.size(); ++i) {
      std::cout << key << "=" << ValueText(column, i) << " " << column.times[i] << "\n";
    }
  }
}

}  // namespace
}  // namespace almanac::tsm

int main(int argc, char** argv) {
  almanac::PosixFileSystem files;
  for (int i = 1; i < argc; ++i) {
    const almanac::Status exported = almanac::tsm::Export(files, argv[i]);
    if (exported) continue;
    std::cerr << argv[i] << ": " << exported.error().message << "\n";
    return 1;
  }
  return 0;
}
