#include "tools/client/log_follower.h"

#include <algorithm>
#include <thread>
#include <utility>

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kAnchorBytes = 4096;  // The number of bytes that identify a position in a log.

std::size_t begin_of_last(const std::string& text, std::size_t lines) {
  std::size_t at = text.size();
  for (; lines > 0 && at > 0; --lines) {
    at = at < 2 ? text.npos : text.rfind('\n', at - 2);
    if (at == text.npos) return 0;
    ++at;
  }
  return at;
}

}  // namespace

std::string LogFollower::of(std::string now) {
  std::size_t from = 0;
  if (std::exchange(is_first_, false)) {
    from = begin_of_last(now, lines_);
  } else if (now.compare(0, last_.size(), last_) == 0) {
    from = last_.size();
  } else {  // The beginning of the log was discarded.
    std::string anchor = last_.substr(last_.size() - std::min(last_.size(), kAnchorBytes));
    if (auto at = now.find(anchor); at != now.npos) from = at + anchor.size();
  }
  last_ = std::move(now);
  return last_.substr(from);
}

void Pause::wait() const {
  auto took = std::chrono::steady_clock::now() - began_;
  std::this_thread::sleep_for(std::max<std::chrono::nanoseconds>(200ms, 9 * took));
}

}  // namespace troupe::tools
