// Bytes in any kind of memory, such as a string, an object or a buffer of Python. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::data {

struct Buffer {
  static Buffer of(std::string bytes) {
    auto owner = std::make_shared<const std::string>(std::move(bytes));
    return {*owner, owner};
  }
  Buffer part(std::size_t offset, std::size_t size) const { return {bytes.substr(offset, size), owner}; }

  std::string_view bytes;
  std::shared_ptr<const void> owner = {};  // It keeps the bytes valid.
};

}  // namespace troupe::data
