#include "tools/troupe/cluster/credentials.h"

#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>

#include "core/auth/tls_settings.h"
#include "core/base/log.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

void require_cluster_token(const Token& token, const char* role) {
  if (token.claim().empty()) return;
  throw Failed(
      fmt::format("permission denied: a {} needs the cluster token, but TROUPE_TOKEN or the token file "
                  "holds the token of a user or a job",
                  role));
}

void add_certificate_options(App& app, CertificateFiles& files) {
  add_value(app, files.certificate,
            {"--tls-cert", "FILE", "PEM file with this machine's certificate chain",
             "$TROUPE_TLS_CERT, or a certificate of the cluster's own authority"});
  add_value(app, files.key,
            {"--tls-key", "FILE", "PEM file with the private key of --tls-cert",
             "$TROUPE_TLS_KEY, or the certificate's file"});
  add_value(app, files.authority,
            {"--tls-ca", "FILE", "PEM file with the authority of the head's and the nodes' certificates",
             "$TROUPE_TLS_CA"});
}

bool complete_certificate_options(CertificateFiles& files) {
  bool has_option = files != CertificateFiles();
  auto complete = [](std::string& path, const char* variable) {
    if (const char* value = std::getenv(variable); path.empty() && value != nullptr) path = value;
    if (!path.empty()) path = std::filesystem::absolute(path);
  };
  complete(files.certificate, kTlsCertificateVariable);
  complete(files.key, kTlsKeyVariable);
  complete(files.authority, kTlsAuthorityVariable);
  if (files.certificate.empty() && has_option) throw UsageError("--tls-key and --tls-ca require --tls-cert");
  if (!files.certificate.empty() && files.authority.empty()) throw UsageError("--tls-cert requires --tls-ca");
  return !files.certificate.empty();
}

void use_certificates(const CertificateFiles& files, const Token& token, const std::string& state,
                      std::vector<std::string> hosts) {
  if (files.certificate.empty()) {
    hosts.push_back(own_host_name());
    return use_cluster_authority(token, std::filesystem::absolute(state), std::move(hosts));
  }
  if (auto used = use_certificate_files(files); !used) throw Failed(used.error());
  // Without this check, only the peers would notice an expired certificate or the wrong authority.
  if (std::string problem = find_certificate_problem(files.certificate, files.authority); !problem.empty())
    throw Failed(fmt::format("--tls-cert must be a current certificate of the authority in {}, got {}: {}",
                             files.authority, files.certificate, problem));
  require_tls();
}

kj::Promise<void> keep_certificate_fresh(kj::Timer& timer) {
  return timer.afterDelay(1 * kj::HOURS).then([&timer] {
    if (is_tls_required()) {
      if (auto files = current_certificate_files())
        warn_about_certificate(*files);
      else
        log(Level::error, "cannot renew the TLS certificate: " + files.error().message);
    }
    return keep_certificate_fresh(timer);
  });
}

const char* secure_if_required(HttpOptions& options) {
  if (!is_tls_required()) return "http";
  auto files = current_certificate_files();
  if (!files) throw Failed(files.error());
  options.certificate = files->certificate;
  options.certificate_key = files->key;
  return "https";
}

std::string own_host_name() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

}  // namespace troupe::tools
