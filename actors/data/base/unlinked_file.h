// A temporary file without a name, so that even a killed process leaves nothing behind.
//
// The caller owns it and uses it from one thread. All methods throw Failure, for example if the disk is full.
#pragma once

#include <cstdint>
#include <cstdio>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace troupe::data {

class UnlinkedFile {
 public:
  explicit UnlinkedFile(const std::string& prefix);  // Creates the file in TMPDIR.
  void write(std::string_view bytes);
  template <class T>
  void write_values(std::span<T> values) {
    write({reinterpret_cast<const char*>(values.data()), values.size_bytes()});
  }
  void append(UnlinkedFile& other);
  void rewind();
  void flush();
  std::uint64_t position() const;
  std::string path() const;  // This user's processes can open the path while the object exists.

 private:
  std::string name_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
};

}  // namespace troupe::data
