// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/authorities.h"

#include <filesystem>
#include <memory>
#include <sstream>
#include <system_error>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include "base/log.h"

namespace almanac::tls {
namespace {

struct AuthorityPaths {
  std::string file;
  std::string directories;
};

/// Never destroyed: clients may connect while the process exits.
AuthorityPaths& ConfiguredPaths() {
  static auto& paths = *new AuthorityPaths();
  return paths;
}

bool LoadAuthorityFile(X509_STORE* store, const std::filesystem::path& file) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(file, ignored) &&
         X509_STORE_load_file(store, file.c_str()) == 1;
}

bool LoadAuthorityDirectory(X509_STORE* store, const std::string& directory) {
  bool has_any = false;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    if (LoadAuthorityFile(store, entry->path())) has_any = true;
  }
  return has_any;
}

/// Null if there is nothing to add.
STACK_OF(X509) * LoadAuthorities(const AuthorityPaths& paths) {
  if (paths.file.empty() && paths.directories.empty()) return nullptr;
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(),
                                                                      X509_STORE_free);
  if (store == nullptr) return nullptr;
  if (!paths.file.empty() && !LoadAuthorityFile(store.get(), paths.file)) {
    log::Warn("SSL_CERT_FILE has no readable PEM certificate", {{"file", paths.file}});
  }
  std::istringstream list(paths.directories);
  for (std::string directory; std::getline(list, directory, ':');) {
    if (!directory.empty() && !LoadAuthorityDirectory(store.get(), directory)) {
      log::Warn("SSL_CERT_DIR has no readable PEM certificate", {{"directory", directory}});
    }
  }
  ERR_clear_error();
  return X509_STORE_get1_all_certs(store.get());
}

}  // namespace

void TrustAuthorities(std::string file, std::string directories) {
  ConfiguredPaths() = {std::move(file), std::move(directories)};
}

void AddTrustedAuthorities(ssl_ctx_st* context) {
  static const STACK_OF(X509)* const certificates = LoadAuthorities(ConfiguredPaths());
  for (int i = 0; i < sk_X509_num(certificates); ++i) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(certificates, i));
  }
}

}  // namespace almanac::tls
