// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A program written against the headers of release 9e6d65a. It uses what that release added to the
// library. If it stops compiling or passing, fix the library and leave this file as it is.
//
//   delta_client DIRECTORY SERVER      leaves a journal in DIRECTORY; the server must be new
//
// Layer: tests/compat.
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <source_location>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "almanac/meta_client.h"

namespace {

using almanac::MetaClient;

void Require(bool holds, std::source_location place = std::source_location::current()) {
  if (holds) return;
  std::cerr << "delta_client.cc:" << place.line() << ": failed\n";
  std::_Exit(1);
}

std::unique_ptr<MetaClient> Open(almanac::MetaClientOptions options) {
  options.call_timeout = std::chrono::seconds(30);
  auto client = MetaClient::Create(std::move(options));
  Require(client && (*client)->Open());
  return *std::move(client);
}

void AwaitSize(const std::filesystem::path& file, std::uintmax_t at_least) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  std::error_code error;
  while (std::filesystem::file_size(file, error) < at_least || error) {
    Require(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

}  // namespace

int main(int argc, char** argv) {
  Require(argc == 3);
  const std::filesystem::path directory = argv[1];
  almanac::MetaClientOptions options;
  options.servers = {argv[2]};
  options.use_deltas = false;
  const auto without_deltas = Open(options);
  options.use_deltas = true;
  options.origin = "address=192.0.2.1";
  options.directory = directory;
  const auto client = Open(options);

  // Only metadata of more than 64 KiB gets a journal.
  constexpr std::size_t kLarge = 70'000;
  Require(client->CreateDatabase("large").has_value());
  for (const char* name : {"first", "second"})
    Require(client->CreateContinuousQuery("large", name, std::string(kLarge / 2, 'q')).has_value());
  AwaitSize(directory / "metadata.saved", kLarge);
  Require(client->CreateDatabase("in_journal").has_value());
  AwaitSize(directory / "metadata.journal", 1);

  Require(without_deltas->WaitForIndex(client->metadata().index()).has_value());
  Require(without_deltas->freshness().deltas == 0);
  Require(client->freshness().deltas > 0 && client->freshness().delta_fallbacks == 0);
  return 0;
}
