// The bytes of a file, unpacked if it is packed, whatever its name says: gzip or zstd.
//
// The reader owns it and uses it from one thread. Errors: NotFound; InvalidArgument: the file is damaged or
// truncated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace troupe::data {

class Bytes {
 public:
  virtual ~Bytes() = default;
  Bytes() = default;
  Bytes(const Bytes&) = delete;
  Bytes& operator=(const Bytes&) = delete;
  virtual std::size_t read(char* to, std::size_t room) = 0;  // 0: the end
  virtual bool is_packed() const = 0;
  virtual std::uint64_t position() const = 0;  // in the file
};

std::unique_ptr<Bytes> open_bytes(const std::string& path);

}  // namespace troupe::data
