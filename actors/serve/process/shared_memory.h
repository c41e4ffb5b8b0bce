// A memory-mapped file that holds the tensors of a gateway and a model's process. Messages carry the offsets.
//
// Owner: each process has its own object. Thread: one at a time. Errors: Failure.
#pragma once

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {

class SharedMemory {
 public:
  explicit SharedMemory(const std::string& path);  // Creates the file if it does not exist.
  ~SharedMemory();
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;

  // Copies the values into the file, starting at `begin`, and returns their descriptors.
  nlohmann::ordered_json write(const Values& values, std::size_t begin);
  // Returns copies of the described values.
  Values read(const nlohmann::ordered_json& descriptors);
  std::size_t end() const { return end_; }  // The offset after the last write.

 private:
  void hold(std::size_t size);

  int file_;
  char* memory_ = nullptr;
  std::size_t size_ = 0, end_ = 0;
};

}  // namespace troupe::serve
