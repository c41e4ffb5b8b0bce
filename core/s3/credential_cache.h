// Keeps the credentials of each source and renews them before they expire.
//
// Owner: the process, because every checkpoint opens its bucket again. Thread-safe. One thread at a time
// fetches from a source. The others keep using valid credentials, or wait at most three minutes for new ones.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <optional>

#include "core/base/error.h"
#include "core/s3/credential_source.h"

namespace troupe::s3 {

// Returns when to renew credentials that were received at `now`: 15 minutes before they expire, but not
// before half of their remaining time has passed. Times are Unix seconds. Pure.
std::int64_t renewal_time(const Credentials& credentials, std::int64_t now);

class CredentialCache {
 public:
  using Fetch = std::function<Result<Credentials>(const CredentialSource&)>;
  using Now = std::function<std::int64_t()>;  // Returns Unix seconds.

  CredentialCache(Fetch fetch, Now now) : fetch_(std::move(fetch)), now_(std::move(now)) {}

  // Fails with the error of `fetch` only if there are no unexpired credentials to fall back on, and with
  // unavailable if the wait for another thread times out.
  Result<Credentials> get(const CredentialSource& source);
  // Drops credentials that the server rejected, unless another thread has already replaced them.
  void discard(const Credentials& rejected);

 private:
  struct Entry {
    CredentialSource source;
    std::optional<Credentials> credentials;
    std::int64_t renew_at = 0;
    bool is_fetching = false;
  };
  Entry& entry_for(const CredentialSource& source);
  bool is_usable(const Entry& entry) const;
  Result<Credentials> renew(Entry& entry, std::unique_lock<std::mutex>& lock);

  const Fetch fetch_;
  const Now now_;
  std::mutex mutex_;
  std::condition_variable fetched_;
  std::list<Entry> entries_;  // Entries are never removed, so references to them stay valid.
};

}  // namespace troupe::s3
