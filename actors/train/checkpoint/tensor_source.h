// Stored tensors from which a rank reads only the elements that it needs.
//
// Thread: one at a time. Errors: Failure if the storage is unreadable or corrupt.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::train {

class TensorSource {
 public:
  using Shapes = std::map<std::string, std::vector<std::int64_t>>;

  TensorSource() = default;
  TensorSource(const TensorSource&) = delete;
  TensorSource& operator=(const TensorSource&) = delete;
  virtual ~TensorSource() = default;

  virtual const Shapes& shapes() const = 0;
  // Returns consecutive elements as a CPU vector in the stored type.
  virtual Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) = 0;
};

}  // namespace troupe::train
