#include "core/auth/tls_settings.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <atomic>
#include <cstdlib>
#include <ctime>
#include <mutex>
#include <optional>

#include "core/base/log.h"
#include "core/os/fd.h"
#include "core/os/files.h"
#include "core/os/process.h"

namespace troupe {
namespace {

constexpr std::int64_t kRenewAfterSeconds = kCertificateLifetimeSeconds / 3;

// Returns a value that changes when one of the files does.
std::string version_of_files(const CertificateFiles& files) {
  std::string version;
  for (const std::string* path : {&files.certificate, &files.key, &files.authority}) {
    struct stat info{};
    if (!path->empty()) ::stat(path->c_str(), &info);
    version += fmt::format("{} {} {} {}.{};", *path, info.st_ino, info.st_size, info.st_ctim.tv_sec,
                           info.st_ctim.tv_nsec);
  }
  return version;
}

struct TlsSettings {
  std::mutex problem_mutex;  // It guards only `problem`, and may be locked while `mutex` is held.
  std::string problem;
  std::mutex mutex;
  std::optional<CertificateFiles> files;
  std::optional<Token> cluster;  // It is set if this process issues its own certificate.
  std::vector<std::string> hosts;
  std::int64_t issued_at = 0;
  std::string version;
  std::optional<TlsContext> context;
  std::optional<TlsContext> temporary_context;

  CertificateFiles files_in_use() const {
    return files.value_or(CertificateFiles{.authority = environment_value(kTlsAuthorityVariable)});
  }

  Result<void> renew_if_due() {
    std::int64_t now = std::time(nullptr);
    if (!cluster || (now >= issued_at && now < issued_at + kRenewAfterSeconds)) return {};
    auto issued = issue_certificate(*cluster, hosts, now);
    if (!issued) return issued.error();
    CertificateFiles paths = files_in_use();
    auto written = replace_file(paths.authority, issued->authority);
    if (written) written = replace_file(paths.certificate, issued->certificate + issued->key);
    if (written) issued_at = now;
    return written;
  }
};

TlsSettings& tls_settings() {
  static auto* settings = new TlsSettings;  // Threads may use it while the process exits.
  return *settings;
}

std::atomic<bool>& tls_requirement() {
  static std::atomic<bool> is_required = environment_value(kTlsVariable) == "1";
  return is_required;
}

// No peer checks the issuer or the lifetime of this certificate. The caller holds the mutex.
Result<TlsContext> temporary_tls_context(TlsSettings& settings) {
  if (settings.temporary_context) return *settings.temporary_context;
  auto issuer = Token::random();
  if (!issuer) return issuer.error();
  auto issued = issue_certificate(*issuer, {}, std::time(nullptr));
  if (!issued) return issued.error();
  auto context = TlsContext::with_certificate(*issued);
  if (context) settings.temporary_context = *context;
  return context;
}

}  // namespace

bool is_tls_required() { return tls_requirement(); }

void require_tls(bool is_required) { tls_requirement() = is_required; }

Result<void> use_certificate_files(const CertificateFiles& files) {
  if (auto loaded = TlsContext::load(files); !loaded) return loaded.error();
  TlsSettings& settings = tls_settings();
  std::lock_guard lock(settings.mutex);
  settings.files = files;
  settings.cluster.reset();
  return {};
}

void use_cluster_authority(const Token& cluster, const std::string& directory,
                           std::vector<std::string> hosts) {
  TlsSettings& settings = tls_settings();
  std::lock_guard lock(settings.mutex);
  settings.files = CertificateFiles{directory + "/certificate.pem", "", directory + "/ca.pem"};
  settings.cluster = cluster;
  settings.hosts = std::move(hosts);
  settings.issued_at = 0;
}

Result<CertificateFiles> current_certificate_files() {
  TlsSettings& settings = tls_settings();
  std::lock_guard lock(settings.mutex);
  if (auto renewed = settings.renew_if_due(); !renewed) return renewed.error();
  return settings.files_in_use();
}

void warn_about_certificate(const CertificateFiles& files) {
  if (files.certificate.empty() || files.authority.empty()) return;
  std::string problem = find_certificate_problem(files.certificate, files.authority);
  {
    std::lock_guard lock(tls_settings().problem_mutex);
    tls_settings().problem = problem;
  }
  if (!problem.empty())
    log(Level::warning,
        fmt::format("peers may refuse this process, because {} is not a current certificate of the "
                    "authority in {}: {}",
                    files.certificate, files.authority, problem));
}

std::string latest_certificate_problem() {
  std::lock_guard lock(tls_settings().problem_mutex);
  return tls_settings().problem;
}

Result<TlsContext> current_tls_context() {
  TlsSettings& settings = tls_settings();
  std::lock_guard lock(settings.mutex);
  // The previous certificate is valid for 20 more days, and each connection tries again.
  if (auto renewed = settings.renew_if_due(); !renewed && !settings.context) return renewed.error();
  CertificateFiles files = settings.files_in_use();
  std::string version = version_of_files(files);
  if (settings.context && version == settings.version) return *settings.context;
  auto loaded = TlsContext::load(files);
  if (!loaded && !settings.context) return loaded;
  settings.version = version;
  if (loaded) {
    warn_about_certificate(files);
    settings.context = *loaded;
  } else {
    log(Level::warning, loaded.error().message + "; the previous TLS files stay in use");
  }
  return *settings.context;
}

Result<TlsContext> current_server_tls_context() {
  TlsSettings& settings = tls_settings();
  {
    std::lock_guard lock(settings.mutex);
    if (settings.files_in_use().certificate.empty()) return temporary_tls_context(settings);
  }
  return current_tls_context();
}

}  // namespace troupe
