// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a stopped member's log holds, entry by entry, for whoever judges it from outside:
//   almanac-log-dump META_DIRECTORY
// "snapshot INDEX", then "INDEX TERM COMMAND" with the command's bytes in hex.
//
// Layer: tests. Knows the format of files and entries, and nothing of what commands do.
#include <cstdio>
#include <string>
#include <string_view>

#include "base/os/posix_file_system.h"
#include "consensus/raft/node/member_files.h"
#include "wire/entry_codec.h"

namespace almanac {
namespace {

std::string Hex(std::string_view bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const char c : bytes) {
    const auto value = static_cast<unsigned char>(c);
    out += kDigits[value >> 4];
    out += kDigits[value & 15];
  }
  return out;
}

class NoState final : public consensus::StateCapture {
 public:
  [[nodiscard]] Status WriteTo(const consensus::ByteSink&) const override { return {}; }
};

/// Prints what would be applied.
class Printer final : public consensus::StateMachine {
 public:
  void OnCommitted(std::span<const consensus::CommittedEntry> batch) override {
    for (const auto& entry : batch) {
      const auto decoded = wire::DecodeEntry(entry.payload);
      std::printf("%llu %llu %s\n", static_cast<unsigned long long>(entry.index.value()),
                  static_cast<unsigned long long>(entry.term.value()),
                  decoded ? Hex(decoded->command).c_str() : "unreadable");
    }
  }
  [[nodiscard]] std::unique_ptr<consensus::StateCapture> TakeSnapshot() override {
    return std::make_unique<NoState>();
  }
  [[nodiscard]] Status RestoreSnapshot(LogIndex index, Term,
                                       const consensus::ByteSource& source) override {
    for (;;) {
      const auto chunk = source();
      if (!chunk) return std::unexpected(chunk.error());
      if (chunk->empty()) break;
    }
    std::printf("snapshot %llu\n", static_cast<unsigned long long>(index.value()));
    return {};
  }
  void OnLeadership(const consensus::Leadership&) override {}
  void OnConfiguration(const consensus::Configuration&, LogIndex) override {}
};

int Run(const std::string& directory) {
  PosixFileSystem files;
  Printer printer;
  const auto member = consensus::raft::ReadStoppedMember(files, directory + "/raft", printer);
  if (member) return 0;
  std::fprintf(stderr, "%s\n", member.error().message.c_str());
  return 1;
}

}  // namespace
}  // namespace almanac

int main(int argc, char** argv) {
  if (argc == 2) return almanac::Run(argv[1]);
  std::fprintf(stderr, "usage: almanac-log-dump META_DIRECTORY\n");
  return 2;
}
