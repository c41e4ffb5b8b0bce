// Passes responses from other threads to the thread of their connection.
#include <algorithm>
#include <asio/post.hpp>
#include <string>
#include <utility>
#include <vector>

#include "core/http/connection.h"

namespace troupe {
namespace {

thread_local HttpBurst* present_burst = nullptr;

}  // namespace

struct HttpBurst::Answers {
  HttpLoop* loop;  // Its connections keep it alive.
  std::vector<std::pair<std::shared_ptr<HttpConnection>, std::string>> all;
};

HttpBurst::HttpBurst() : outer_(std::exchange(present_burst, this)) {}

HttpBurst::~HttpBurst() {
  present_burst = outer_;
  for (Answers& some : held_) {
    auto owner = some.all.front().first->owning_loop_;  // The connections may be destroyed during post().
    owner->post([all = std::move(some.all)] {
      for (const auto& [connection, bytes] : all) connection->take(bytes, true);
    });
  }
}

void HttpConnection::send(std::string bytes, bool is_last) {
  if (HttpLoop::current() == &loop_) return take(bytes, is_last);
  if (present_burst == nullptr || !is_last) {
    loop_.post(
        [self = shared_from_this(), bytes = std::move(bytes), is_last] { self->take(bytes, is_last); });
    return;
  }
  auto& held = present_burst->held_;
  auto own = std::find_if(held.begin(), held.end(), [&](const auto& some) { return some.loop == &loop_; });
  if (own == held.end()) own = held.insert(own, {&loop_, {}});
  own->all.emplace_back(shared_from_this(), std::move(bytes));
}

}  // namespace troupe
