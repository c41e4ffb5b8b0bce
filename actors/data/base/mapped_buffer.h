// A zero-filled buffer that can be larger than memory. A large buffer is backed by an unlinked file, which
// the kernel writes out when memory is short.
//
// The caller owns it. Errors: Failure if memory or disk space runs out.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

namespace troupe::data {

class MappedBuffer {
 public:
  MappedBuffer() : bytes_(nullptr, Unmap{0}) {}
  explicit MappedBuffer(std::size_t bytes);
  template <class T>
  std::span<T> as() const {
    return {static_cast<T*>(bytes_.get()), bytes_.get_deleter().size / sizeof(T)};
  }

 private:
  struct Unmap {
    std::size_t size;
    void operator()(void* bytes) const;
  };
  std::unique_ptr<void, Unmap> bytes_;
};

}  // namespace troupe::data
