// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/authorities.h"

#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <system_error>
#include <tuple>
#include <utility>

#include <sys/stat.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include "base/log.h"
#include "tls/system_authorities.h"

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

void AddConfiguredAuthorities(X509_STORE* store) {
  static const STACK_OF(X509)* const certificates = LoadAuthorities(ConfiguredPaths());
  for (int i = 0; i < sk_X509_num(certificates); ++i) {
    X509_STORE_add_cert(store, sk_X509_value(certificates, i));
  }
}

void AddSystemAuthorities(X509_STORE* store, const SystemAuthorities& system) {
  if (!system.is_bundle_hashed) LoadAuthorityFile(store, system.bundle);
  for (const std::string& file : system.files) LoadAuthorityFile(store, file);
  for (const std::string& path : system.directories) X509_STORE_load_path(store, path.c_str());
  ERR_clear_error();
}

using AuthorityStore = std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)>;
/// Inode, size, and the seconds and nanoseconds of the last change.
using FileStamp = std::tuple<ino_t, off_t, time_t, long>;

struct SharedStore {
  std::pair<FileStamp, FileStamp> stamp;  ///< Of the file and of the system's bundle.
  AuthorityStore store{nullptr, X509_STORE_free};
};

struct ClientRules {
  std::mutex mutex;
  Policy policy;
  std::map<std::pair<std::string, std::string>, SharedStore> stores;  ///< By file and root.
};

/// Never destroyed, as above.
ClientRules& SharedRules() {
  static auto& rules = *new ClientRules();
  return rules;
}

FileStamp StampOf(const std::string& file) {
  struct stat facts{};
  if (::stat(file.c_str(), &facts) != 0) return {};
  return {facts.st_ino, facts.st_size, facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec};
}

AuthorityStore LoadStore(const std::string& file, const std::string& root) {
  AuthorityStore store(X509_STORE_new(), X509_STORE_free);
  if (store == nullptr || (!file.empty() && X509_STORE_load_file(store.get(), file.c_str()) != 1)) {
    ERR_clear_error();
    return {nullptr, X509_STORE_free};
  }
  SystemAuthorities system = FindSystemAuthorities(root);
  // An operator who names no file may have appended the cluster's authority to the bundle.
  if (file.empty()) system.is_bundle_hashed = false;
  AddSystemAuthorities(store.get(), system);
  AddConfiguredAuthorities(store.get());
  // Any trusted certificate ends a chain, not only a root.
  X509_STORE_set_flags(store.get(), X509_V_FLAG_TRUSTED_FIRST | X509_V_FLAG_PARTIAL_CHAIN);
  return store;
}

}  // namespace

void TrustAuthorities(std::string file, std::string directories) {
  ConfiguredPaths() = {std::move(file), std::move(directories)};
}

void AddTrustedAuthorities(ssl_ctx_st* context) {
  AddSystemAuthorities(SSL_CTX_get_cert_store(context), FindSystemAuthorities());
  AddConfiguredAuthorities(SSL_CTX_get_cert_store(context));
}

void RestrictClients(Policy policy) {
  const std::lock_guard lock(SharedRules().mutex);
  SharedRules().policy = std::move(policy);
}

Status ApplyClientPolicy(ssl_ctx_st* context) {
  const std::lock_guard lock(SharedRules().mutex);
  return ApplyPolicy(SharedRules().policy, context);
}

bool ShareAuthorities(ssl_ctx_st* context, const std::string& file, const std::string& root) {
  const std::pair stamp(StampOf(file), StampOf(FindSystemBundle(root)));
  const std::lock_guard lock(SharedRules().mutex);
  SharedStore& shared = SharedRules().stores[{file, root}];
  if (shared.store == nullptr || shared.stamp != stamp) {
    shared = {stamp, LoadStore(file, root)};
  }
  return shared.store != nullptr &&
         SSL_CTX_set1_verify_cert_store(context, shared.store.get()) == 1 &&
         SSL_CTX_set_app_data(context, shared.store.get()) == 1;
}

// The first releases of OpenSSL 3.0 have no accessor for a context's verification store.
x509_store_st* SharedAuthoritiesOf(const ssl_ctx_st* context) {
  return static_cast<X509_STORE*>(SSL_CTX_get_app_data(context));
}

}  // namespace almanac::tls
