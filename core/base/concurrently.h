// Runs blocking operations, such as requests to a remote store, on several threads. Any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <future>
#include <vector>

namespace troupe {

// A remote store answers each request after tens of milliseconds, however many are in flight.
inline constexpr std::size_t kConcurrentRemoteRequests = 16;

// Calls work(i) for each i below `count`, on this thread and at most `threads` - 1 others. After an
// exception, no further call begins, and one exception is rethrown when the running calls have returned.
template <class Work>
void for_each_concurrently(std::size_t count, std::size_t threads, const Work& work) {
  std::atomic<std::size_t> next{0};
  auto take_turns = [&] {
    try {
      for (std::size_t i = next++; i < count; i = next++) work(i);
    } catch (...) {
      next = count;
      throw;
    }
  };
  std::vector<std::future<void>> others;  // Their destructors wait.
  for (std::size_t i = 1; i < std::min(count, threads); ++i)
    others.push_back(std::async(std::launch::async, take_turns));
  take_turns();
  for (std::future<void>& other : others) other.get();
}

}  // namespace troupe
