// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/certificate_test_kit.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/check.h"

namespace almanac::tls {
namespace {

std::shared_ptr<EVP_PKEY> MakeKey() {
  std::shared_ptr<EVP_PKEY> key(EVP_EC_gen("P-256"), EVP_PKEY_free);
  CHECK(key != nullptr);
  return key;
}

void AddExtension(X509* certificate, X509* issuer, int id, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str());
  CHECK(extension != nullptr);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

/// Unsigned.
std::shared_ptr<X509> MakeCertificate(EVP_PKEY* key, const std::string& name,
                                      std::chrono::hours lifetime) {
  static long serial = 1;
  std::shared_ptr<X509> certificate(X509_new(), X509_free);
  X509_set_version(certificate.get(), 2);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate.get()), ++serial);
  const auto end = std::chrono::duration_cast<std::chrono::seconds>(lifetime).count();
  X509_gmtime_adj(X509_getm_notBefore(certificate.get()), -30L * 24 * 3600);
  X509_gmtime_adj(X509_getm_notAfter(certificate.get()), end);
  X509_set_pubkey(certificate.get(), key);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate.get()), "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  return certificate;
}

template <typename Put>
std::string ToPem(Put put) {
  const std::unique_ptr<BIO, int (*)(BIO*)> bio(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(put(bio.get()) == 1);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

}  // namespace

CertificateDirectory::CertificateDirectory() {
  std::string name = std::filesystem::temp_directory_path() / "almanac-tls-XXXXXX";
  CHECK(::mkdtemp(name.data()) != nullptr);
  root_ = name;
}

CertificateDirectory::~CertificateDirectory() {
  std::error_code ignored;
  std::filesystem::remove_all(root_, ignored);
}

std::string CertificateDirectory::Write(const std::string& name, const std::string& content) const {
  std::ofstream(Path(name), std::ios::binary) << content;
  return Path(name);
}

TestAuthority::TestAuthority(const CertificateDirectory& directory, const std::string& name)
    : directory_(directory), key_(MakeKey()) {
  certificate_ = MakeCertificate(key_.get(), name, std::chrono::hours(24));
  X509* raw = certificate_.get();
  X509_set_issuer_name(raw, X509_get_subject_name(raw));
  AddExtension(raw, raw, NID_basic_constraints, "critical,CA:TRUE");
  AddExtension(raw, raw, NID_key_usage, "critical,keyCertSign,cRLSign");
  AddExtension(raw, raw, NID_subject_key_identifier, "hash");
  CHECK(X509_sign(raw, key_.get(), EVP_sha256()) > 0);
  file_ = directory_.Write(name + ".pem",
                           ToPem([&](BIO* bio) { return PEM_write_bio_X509(bio, raw); }));
}

TestAuthority::~TestAuthority() = default;

PairFiles TestAuthority::Issue(const std::string& name, const CertificateRequest& request) {
  const std::shared_ptr<EVP_PKEY> key = MakeKey();
  const auto certificate = MakeCertificate(key.get(), request.common_name, request.lifetime);
  X509* raw = certificate.get();
  X509_set_issuer_name(raw, X509_get_subject_name(certificate_.get()));
  AddExtension(raw, certificate_.get(), NID_subject_alt_name, request.names);
  AddExtension(raw, certificate_.get(), NID_basic_constraints, "critical,CA:FALSE");
  CHECK(X509_sign(raw, key_.get(), EVP_sha256()) > 0);
  const std::string chain =
      ToPem([&](BIO* bio) { return PEM_write_bio_X509(bio, raw); }) +
      ToPem([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate_.get()); });
  const std::string secret = ToPem([&](BIO* bio) {
    return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  return {directory_.Write(name + ".crt", chain), directory_.Write(name + ".key", secret),
          directory_.Write(name + ".both", chain + secret)};
}

}  // namespace almanac::tls
