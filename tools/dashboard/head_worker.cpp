#include "tools/dashboard/head_worker.h"

#include <algorithm>
#include <utility>

#include "tools/client/observer_queries.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;

constexpr auto kPollInterval = 50ms, kBetweenChanges = 500ms, kBetweenReports = 1000ms;
constexpr auto kKeepaliveInterval = 10s;  // It refreshes ages, and detects closed streams.
constexpr int kShare = 40;
constexpr std::size_t kMaxStreams = 200;

}  // namespace

HeadWorker::~HeadWorker() {
  {
    std::lock_guard hold(mutex_);
    ends_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void HeadWorker::act(Task task, std::function<void(const std::string&)> failed) {
  {
    std::lock_guard hold(mutex_);
    acts_.push_back({std::move(task), std::move(failed)});
  }
  changed_.notify_all();
}

bool HeadWorker::follow(HttpStream stream) {
  std::lock_guard hold(mutex_);
  if (streams_.size() >= kMaxStreams) return false;
  if (!stream.write("data: " + std::to_string(number_) + "\n\n")) return true;
  streams_.push_back(std::move(stream));
  changed_.notify_all();
  return true;
}

void HeadWorker::run() {
  std::unique_lock hold(mutex_);
  for (Clock::time_point due{}; !ends_;) {
    bool is_due = !streams_.empty() && Clock::now() >= due;
    if (acts_.empty() && !is_due) {
      changed_.wait_until(hold, streams_.empty() ? Clock::now() + 1h : due);
      continue;
    }
    auto acts = std::exchange(acts_, {});
    hold.unlock();
    auto began = Clock::now();
    for (const Act& one : acts) act_now(one);
    spent_ += Clock::now() - began;
    if (is_due) {
      act_now({[this](HeadClient& client) { poll_changes(client); }, [](const std::string&) {}});
      due = Clock::now() + kPollInterval;
    }
    hold.lock();
  }
  client_.reset();  // It must be destroyed on the thread of its event loop.
}

void HeadWorker::act_now(const Act& act) {
  try {
    if (!client_) client_ = std::make_unique<HeadClient>(head_);
    act.task(*client_);
  } catch (const ThrowsError& failure) {
    act.failed(failure.error().message);
    client_.reset();
  } catch (const std::exception& failure) {
    act.failed(failure.what());
    client_.reset();
  }
}

void HeadWorker::poll_changes(HeadClient& client) {
  auto seen = client.wait(observer(client).changesRequest().send());
  auto now = Clock::now();
  auto after = [&](Clock::time_point last, Clock::duration min) {
    return now - last >= std::max(min, kShare * spent_);
  };
  if (seen.getTables() != tables_ && after(tables_notified_at_, kBetweenChanges))
    tables_notified_at_ = now;
  else if (!(seen.getReports() != reports_ && after(notified_at_, kBetweenReports)) &&
           now - notified_at_ < kKeepaliveInterval)
    return;
  tables_ = seen.getTables();
  reports_ = seen.getReports();
  notified_at_ = now;
  spent_ = {};
  std::lock_guard hold(mutex_);
  std::string text = "data: " + std::to_string(++number_) + "\n\n";
  std::erase_if(streams_, [&](HttpStream& stream) { return !stream.write(text); });
}

}  // namespace troupe::tools
