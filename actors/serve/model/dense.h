// Troupe's own file format for small dense networks, and their inference.
//
//   "troupe dense 1\n", a line of JSON, and then the parameters as little-endian 32-bit floats:
//   {"input":"pixels","output":"scores","layers":[{"inputs":64,"outputs":32,"activation":"relu"},…]}
//   Each layer has its weights, grouped by input, followed by its biases.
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
