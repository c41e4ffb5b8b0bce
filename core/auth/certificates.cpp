#include "core/auth/certificates.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <memory>

namespace troupe {
namespace {

template <class T, auto Free>
using Owned = std::unique_ptr<T, std::integral_constant<decltype(Free), Free>>;
using OwnedKey = Owned<EVP_PKEY, EVP_PKEY_free>;
using OwnedCertificate = Owned<X509, X509_free>;

constexpr std::int64_t kClockSkewSeconds = std::int64_t{24} * 3600;
constexpr std::int64_t kAuthorityStart = 1'577'836'800;  // 2020-01-01
constexpr std::int64_t kAuthorityEnd = 4'102'444'800;    // 2100-01-01

struct OpenSslFailure {};

void free_certificate_chain(STACK_OF(X509) * chain) { sk_X509_pop_free(chain, ::X509_free); }

template <class T>
T checked(T result) {
  if (!result) throw OpenSslFailure();
  return result;
}

OwnedKey key_from_secret(const Token& secret) {
  Owned<EC_GROUP, EC_GROUP_free> curve(checked(::EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1)));
  Owned<BN_CTX, BN_CTX_free> scratch(checked(::BN_CTX_new()));
  Owned<BIGNUM, BN_clear_free> scalar(checked(::BN_bin2bn(secret.bytes().data(), Token::kBytes, nullptr)));
  checked(::BN_nnmod(scalar.get(), scalar.get(), ::EC_GROUP_get0_order(curve.get()), scratch.get()));
  Owned<EC_POINT, EC_POINT_free> point(checked(::EC_POINT_new(curve.get())));
  checked(::EC_POINT_mul(curve.get(), point.get(), scalar.get(), nullptr, nullptr, scratch.get()));
  std::array<unsigned char, 65> public_key{};
  checked(::EC_POINT_point2oct(curve.get(), point.get(), POINT_CONVERSION_UNCOMPRESSED, public_key.data(),
                               public_key.size(), scratch.get()));
  Owned<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> builder(checked(::OSSL_PARAM_BLD_new()));
  checked(
      ::OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, SN_X9_62_prime256v1, 0));
  checked(::OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_PRIV_KEY, scalar.get()));
  checked(::OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, public_key.data(),
                                             public_key.size()));
  Owned<OSSL_PARAM, OSSL_PARAM_free> parameters(checked(::OSSL_PARAM_BLD_to_param(builder.get())));
  Owned<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      checked(::EVP_PKEY_CTX_new_from_name(nullptr, "EC", nullptr)));
  EVP_PKEY* key = nullptr;
  checked(::EVP_PKEY_fromdata_init(context.get()) == 1);
  checked(::EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_KEYPAIR, parameters.get()) == 1);
  return OwnedKey(key);
}

OwnedCertificate start_certificate(const std::string& name, EVP_PKEY* key, std::int64_t start,
                                   std::int64_t end) {
  OwnedCertificate certificate(checked(::X509_new()));
  Owned<BIGNUM, BN_free> serial(checked(::BN_new()));
  checked(::BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY));
  checked(::BN_to_ASN1_INTEGER(serial.get(), ::X509_get_serialNumber(certificate.get())));
  checked(::X509_set_version(certificate.get(), X509_VERSION_3));
  checked(::ASN1_TIME_set(::X509_getm_notBefore(certificate.get()), start));
  checked(::ASN1_TIME_set(::X509_getm_notAfter(certificate.get()), end));
  checked(::X509_NAME_add_entry_by_txt(::X509_get_subject_name(certificate.get()), "CN", MBSTRING_ASC,
                                       reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0));
  checked(::X509_set_pubkey(certificate.get(), key));
  return certificate;
}

void sign_certificate(X509* certificate, X509* issuer, EVP_PKEY* issuer_key,
                      std::vector<std::pair<int, std::string>> extensions) {
  checked(::X509_set_issuer_name(certificate, ::X509_get_subject_name(issuer)));
  extensions.emplace_back(NID_subject_key_identifier, "hash");
  extensions.emplace_back(NID_authority_key_identifier, "keyid:always");
  X509V3_CTX context{};
  ::X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions) {
    Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
        checked(::X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str())));
    checked(::X509_add_ext(certificate, extension.get(), -1));
  }
  checked(::X509_sign(certificate, issuer_key, ::EVP_sha256()));
}

std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string names = "DNS:localhost,IP:127.0.0.1";
  for (const std::string& host : hosts) {
    if (host.empty() || host.find(',') != std::string::npos) continue;
    Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(::a2i_IPADDRESS(host.c_str()));
    names += (address ? ",IP:" : ",DNS:") + host;
  }
  return names;
}

template <class Write>
std::string as_pem(Write write) {
  Owned<BIO, BIO_free> memory(checked(::BIO_new(::BIO_s_mem())));
  checked(write(memory.get()));
  char* bytes = nullptr;
  auto size = static_cast<std::size_t>(BIO_get_mem_data(memory.get(), &bytes));
  return {bytes, size};
}

}  // namespace

Result<IssuedCertificate> issue_certificate(const Token& cluster, const std::vector<std::string>& hosts,
                                            std::int64_t now) try {
  OwnedKey authority_key = key_from_secret(cluster.derive("certificate authority"));
  std::string name = "Troupe cluster " + cluster.derive("cluster name").hex().substr(0, 16);
  OwnedCertificate authority = start_certificate(name, authority_key.get(), kAuthorityStart, kAuthorityEnd);
  sign_certificate(
      authority.get(), authority.get(), authority_key.get(),
      {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"}, {NID_key_usage, "critical,keyCertSign"}});
  auto secret = Token::random();
  if (!secret) return secret.error();
  OwnedKey key = key_from_secret(*secret);
  OwnedCertificate certificate =
      start_certificate("Troupe", key.get(), now - kClockSkewSeconds, now + kCertificateLifetimeSeconds);
  sign_certificate(certificate.get(), authority.get(), authority_key.get(),
                   {{NID_basic_constraints, "critical,CA:FALSE"},
                    {NID_key_usage, "critical,digitalSignature"},
                    {NID_ext_key_usage, "serverAuth,clientAuth"},
                    {NID_subject_alt_name, alternative_names(hosts)}});
  return IssuedCertificate{
      as_pem([&](BIO* to) { return ::PEM_write_bio_X509(to, certificate.get()); }), as_pem([&](BIO* to) {
        return ::PEM_write_bio_PrivateKey(to, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
      }),
      as_pem([&](BIO* to) { return ::PEM_write_bio_X509(to, authority.get()); })};
} catch (const OpenSslFailure&) {
  const char* reason = ::ERR_reason_error_string(::ERR_peek_last_error());
  ::ERR_clear_error();
  return Error(ErrorKind::internal, std::string("cannot create a TLS certificate: ") +
                                        (reason != nullptr ? reason : "OpenSSL failed"));
}

std::string find_certificate_problem(const std::string& certificate, const std::string& authority) {
  Owned<X509_STORE, X509_STORE_free> trusted(::X509_STORE_new());
  ::X509_STORE_load_file(trusted.get(), authority.c_str());
  ::X509_STORE_set_flags(trusted.get(), X509_V_FLAG_PARTIAL_CHAIN);
  Owned<BIO, BIO_free> pem(::BIO_new_file(certificate.c_str(), "r"));
  Owned<STACK_OF(X509), free_certificate_chain> chain(sk_X509_new_null());
  while (X509* next = pem ? ::PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr) : nullptr)
    sk_X509_push(chain.get(), next);
  Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(::X509_STORE_CTX_new());
  ::X509_STORE_CTX_init(check.get(), trusted.get(), sk_X509_value(chain.get(), 0), chain.get());
  bool is_valid = ::X509_verify_cert(check.get()) == 1;
  ::ERR_clear_error();
  return is_valid ? "" : ::X509_verify_cert_error_string(::X509_STORE_CTX_get_error(check.get()));
}

}  // namespace troupe
