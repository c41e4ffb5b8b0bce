// Dense networks: a small format of our own, and what computes them.
//
//   "troupe dense 1\n", a line of JSON, and then the numbers as 32-bit floats, the lowest byte first:
//   {"input":"pixels","output":"scores","layers":[{"inputs":64,"outputs":32,"activation":"relu"},…]}
//   for each layer its weights, one input's after the other's, and its biases.
//
// Thread: any. Errors: InvalidArgument names the file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/model/dense_kernel.h"
#include "actors/serve/model/model.h"
#include "troupe/serve.h"

namespace troupe::serve {

class DenseModel final : public Model {
 public:
  explicit DenseModel(const DenseNetwork& network);
  const Signature& signature() const override { return signature_; }
  Values predict(const Values& inputs) override;
  bool is_quick() const override { return is_quick_; }

 private:
  std::vector<PackedLayer> layers_;
  Signature signature_;
  bool is_quick_;
};

}  // namespace troupe::serve
