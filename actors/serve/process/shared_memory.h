// A file in memory that a gateway and a model's process both see: tensors lie there, and words say where.
//
// Owner: each side has its own. Thread: one at a time. Errors: Failure.
#pragma once

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {

class SharedMemory {
 public:
  explicit SharedMemory(const std::string& path);  // makes it if it is not there
  ~SharedMemory();
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;

  // Copies them there, from `begin` on, and says where they are.
  nlohmann::ordered_json write(const Values& values, std::size_t begin);
  // Copies of what is there.
  Values read(const nlohmann::ordered_json& said);
  std::size_t end() const { return end_; }  // of what was written last

 private:
  void hold(std::size_t size);

  int file_;
  char* memory_ = nullptr;
  std::size_t size_ = 0, end_ = 0;
};

}  // namespace troupe::serve
