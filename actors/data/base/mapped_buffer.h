// Bytes that are zeros at first, more than fit into memory: many lie in a file without a name, which the
// kernel writes out when memory is short.
//
// Owner: whoever fills it. Errors: Failure (no memory, the disk is full).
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
