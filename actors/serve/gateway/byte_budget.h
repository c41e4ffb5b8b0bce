// Limits the total bytes of the requests in progress. A queue limits only their number.
//
// It must outlive its shares. Thread: any.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "actors/serve/protocol/bad_request.h"

namespace troupe::serve {

class ByteBudget {
 public:
  struct Release {
    std::size_t bytes;
    void operator()(ByteBudget* budget) const { budget->taken_ -= bytes; }
  };
  using Share = std::unique_ptr<ByteBudget, Release>;

  constexpr explicit ByteBudget(std::size_t bytes) : max_bytes_(bytes) {}
  // Throws BadRequest with status 429 if the budget is exhausted. Small requests are not counted.
  Share take(std::size_t bytes) {
    if (bytes < kSmall) return {};
    Share share(this, {bytes});
    if ((taken_ += bytes) > max_bytes_)
      throw BadRequest("too many large requests are in progress; retry later", 429);
    return share;
  }

 private:
  static constexpr std::size_t kSmall = std::size_t{16} << 10;
  std::size_t max_bytes_;
  std::atomic<std::size_t> taken_{0};
};

}  // namespace troupe::serve
