#include "core/s3/credential_cache.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "core/base/log.h"

namespace troupe::s3 {
namespace {

constexpr std::int64_t kRenewalMarginSeconds = 900;
constexpr std::int64_t kRenewalRetrySeconds = 30;
constexpr std::chrono::minutes kMaxFetchWait{3};

}  // namespace

std::int64_t renewal_time(const Credentials& credentials, std::int64_t now) {
  if (!credentials.expiration) return std::numeric_limits<std::int64_t>::max();
  std::int64_t remaining = *credentials.expiration - now;
  // The local clock may be ahead, so S3 decides whether these credentials have really expired.
  if (remaining <= 0) return now + kRenewalRetrySeconds;
  return *credentials.expiration - std::min(kRenewalMarginSeconds, remaining / 2);
}

Result<Credentials> CredentialCache::get(const CredentialSource& source) {
  if (const auto* keys = std::get_if<Credentials>(&source.provider)) return *keys;
  std::unique_lock lock(mutex_);
  Entry& entry = entry_for(source);
  if (!fetched_.wait_for(lock, kMaxFetchWait, [&] { return !entry.is_fetching || is_usable(entry); }))
    return Error(ErrorKind::unavailable, source.origin + " returned no credentials within 3 minutes");
  if (entry.credentials && (entry.is_fetching || now_() < entry.renew_at)) return *entry.credentials;
  return renew(entry, lock);
}

void CredentialCache::discard(const Credentials& rejected) {
  std::lock_guard lock(mutex_);
  for (Entry& entry : entries_)
    if (entry.credentials == rejected) entry.credentials.reset();
}

CredentialCache::Entry& CredentialCache::entry_for(const CredentialSource& source) {
  for (Entry& entry : entries_)
    if (entry.source == source) return entry;
  entries_.push_back({source, std::nullopt});
  return entries_.back();
}

bool CredentialCache::is_usable(const Entry& entry) const {
  if (!entry.credentials) return false;
  return !entry.credentials->expiration || now_() < *entry.credentials->expiration;
}

Result<Credentials> CredentialCache::renew(Entry& entry, std::unique_lock<std::mutex>& lock) {
  entry.is_fetching = true;
  lock.unlock();
  Result<Credentials> fresh = fetch_(entry.source);
  lock.lock();
  entry.is_fetching = false;
  fetched_.notify_all();
  if (fresh) {
    entry.credentials = *fresh;
    entry.renew_at = renewal_time(*fresh, now_());
    return fresh;
  }
  if (!is_usable(entry)) return fresh;
  log(Level::warning, "cannot renew the S3 credentials, which are still valid: " + fresh.error().message);
  entry.renew_at = std::min(now_() + kRenewalRetrySeconds, renewal_time(*entry.credentials, now_()));
  return *entry.credentials;
}

}  // namespace troupe::s3
