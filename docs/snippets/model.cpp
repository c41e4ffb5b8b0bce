// The C++ model in docs/guides/custom-models.md.
#include <troupe/serve.h>

#include <stdexcept>

class Scale : public troupe::serve::Model {
 public:
  const troupe::serve::Signature& signature() const override { return signature_; }
  troupe::serve::Values predict(const troupe::serve::Values& inputs) override {
    troupe::Tensor out = inputs[0].numbers.clone();
    for (float& value : out.span<float>()) value *= 2;
    return {{"scaled", inputs[0].shape, out, {}}};
  }

 private:
  troupe::serve::Signature signature_{{{"x", "FP32", {-1, 4}}}, {{"scaled", "FP32", {-1, 4}}}};
};

int main(int argc, char** argv) {
  Scale model;
  return troupe::serve::run_model(model, argc, argv);
}
