// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Counts the databases of a cluster that requires TLS and a password.
//
// Layer: apps. It uses only the installed headers:
//   c++ -std=c++20 secure_client.cc -o secure_client $(pkg-config --cflags --libs almanac)
#include <fstream>
#include <iostream>
#include <string>

#include "almanac/meta_client.h"

namespace {

int Fail(const almanac::ClientError& error) {
  std::cerr << almanac::Name(error.code) << ": " << error.message << "\n";
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 5) {
    std::cerr << "usage: secure_client CA_FILE USER PASSWORD_FILE HOST:PORT...\n";
    return 2;
  }
  almanac::MetaClientOptions options;
  options.servers.assign(argv + 4, argv + argc);
  options.tls.enabled = true;
  options.tls.ca_file = argv[1];
  options.auth.username = argv[2];
  // The password comes from a file, because other users can see a program's arguments.
  if (std::ifstream file(argv[3]); !std::getline(file, options.auth.password)) {
    std::cerr << "cannot read a password from " << argv[3] << "\n";
    return 1;
  }

  const auto created = almanac::MetaClient::Create(options);
  if (!created) return Fail(created.error());
  almanac::MetaClient& client = **created;
  if (const auto opened = client.Open(); !opened) return Fail(opened.error());

  std::cout << "databases: " << client.metadata().database_count() << "\n";
}
