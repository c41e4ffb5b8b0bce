#include "gcs/observer/webhook.h"

#include <fmt/core.h>

#include <condition_variable>
#include <deque>
#include <mutex>

#include "core/base/backoff.h"
#include "core/base/log.h"
#include "core/os/signals.h"
#include "core/s3/transfer.h"

namespace troupe::gcs {

struct Webhook::Shared {
  using Clock = std::chrono::steady_clock;
  static constexpr std::size_t kMaxWaiting = 100'000;
  static constexpr int kMaxAttempts = 8;
  static constexpr std::chrono::seconds kRequestLimit{10}, kExitWait{2};
  static constexpr std::chrono::hours kDropAlertDuration{1};

  // Returns the reason for a failure, and whether another attempt could succeed.
  std::pair<std::string, bool> send(const std::string& json) {
    auto answer = transfer->perform({"POST", url, {"Content-Type: application/json"}, json, kRequestLimit});
    if (!answer) return {"its server is unreachable or did not respond", true};
    if (answer->status / 100 == 2) return {"", false};
    return {fmt::format("it returned HTTP status {}", answer->status),
            answer->status >= 500 || answer->status == 408 || answer->status == 429};
  }

  void drop() {
    ++dropped;
    dropped_at = Clock::now();
  }

  void run() {
    constexpr Backoff kDelays(std::chrono::milliseconds(500), std::chrono::milliseconds(30'000));
    std::unique_lock lock(mutex);
    for (int attempt = 1;; ++attempt) {
      changed.wait(lock, [&] { return must_stop || !waiting.empty(); });
      if (waiting.empty() || (must_stop && attempt > 1)) break;
      std::string json = waiting.front();
      lock.unlock();
      auto [reason, may_retry] = send(json);
      lock.lock();
      if (!reason.empty() && reason != failure) log(Level::warning, "cannot call the webhook: " + reason);
      failure = reason;
      if (may_retry && attempt < kMaxAttempts) {
        changed.wait_for(lock, kDelays.delay_after(attempt), [&] { return must_stop; });
        continue;
      }
      if (!reason.empty()) drop();
      waiting.pop_front();
      attempt = 0;
    }
    has_stopped = true;
    changed.notify_all();
  }

  std::string url;
  std::unique_ptr<s3::Transfer> transfer;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::string> waiting;
  std::string failure;
  std::uint64_t dropped = 0;
  Clock::time_point dropped_at;
  bool must_stop = false, has_stopped = false;
};

Result<std::shared_ptr<Webhook>> Webhook::create(std::string url) {
  if (!url.starts_with("http://") && !url.starts_with("https://"))
    return Error(ErrorKind::invalid_argument, "expected a URL that starts with http:// or https://");
  auto transfer = s3::Transfer::create();
  if (!transfer) return transfer.error();
  auto shared = std::make_shared<Shared>();
  shared->url = std::move(url);
  shared->transfer = std::move(*transfer);
  return std::shared_ptr<Webhook>(new Webhook(std::move(shared)));
}

Webhook::Webhook(std::shared_ptr<Shared> shared)
    : shared_(std::move(shared)), thread_(thread_without_signals([shared = shared_] { shared->run(); })) {}

Webhook::~Webhook() {
  std::unique_lock lock(shared_->mutex);
  shared_->must_stop = true;
  shared_->changed.notify_all();
  bool has_stopped =
      shared_->changed.wait_for(lock, Shared::kExitWait, [this] { return shared_->has_stopped; });
  if (!shared_->waiting.empty())
    log(Level::warning, fmt::format("{} events were not sent to the webhook", shared_->waiting.size()));
  lock.unlock();
  has_stopped ? thread_.join() : thread_.detach();
}

void Webhook::post(std::string json) {
  std::lock_guard lock(shared_->mutex);
  if (shared_->waiting.size() >= Shared::kMaxWaiting) return shared_->drop();
  shared_->waiting.push_back(std::move(json));
  shared_->changed.notify_all();
}

std::string Webhook::problem() const {
  std::lock_guard lock(shared_->mutex);
  bool has_dropped =
      shared_->dropped > 0 && Shared::Clock::now() - shared_->dropped_at < Shared::kDropAlertDuration;
  if (shared_->failure.empty() && !has_dropped) return {};
  return fmt::format("the webhook has missed {} events, and {} are waiting{}{}", shared_->dropped,
                     shared_->waiting.size(), shared_->failure.empty() ? "" : ": ", shared_->failure);
}

}  // namespace troupe::gcs
