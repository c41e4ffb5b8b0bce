// Limits the bytes by which a stream's generator runs ahead of its reader. The reader returns credit when it
// has taken a quarter of the limit, so the generator never waits for a reader that has taken everything.
//
// Pure. Owner: the generator's invocation.
#pragma once

#include <cstdint>
#include <deque>

#include "core/codec/attachment.h"

namespace troupe {

inline constexpr std::uint64_t kStreamWindowBytes = 16 << 20;

// Includes the objects to which the item refers. Both sides get the same number.
std::uint64_t stream_item_size(std::size_t encoded, const Attachments* attachments);

class StreamWindow {
 public:
  void sent(std::uint64_t size) {
    sizes_.push_back(size);
    bytes_ += size;
  }
  void taken(std::uint32_t items) {
    for (; items > 0 && !sizes_.empty(); --items, sizes_.pop_front()) bytes_ -= sizes_.front();
  }
  bool is_full() const { return bytes_ >= kStreamWindowBytes; }

 private:
  std::deque<std::uint64_t> sizes_;
  std::uint64_t bytes_ = 0;
};

}  // namespace troupe
