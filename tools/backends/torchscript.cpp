// troupe-torchscript: serves a file of torch.jit.save with libtorch.
#include <ATen/Context.h>
#include <ATen/ScalarOps.h>
#include <c10/core/InferenceMode.h>
#include <torch/csrc/jit/serialization/import.h>
#include <troupe/torch.h>

#include "tools/backends/backend.h"

namespace {

using troupe::serve::Values;

class TorchScript final : public troupe::serve::Model {
 public:
  explicit TorchScript(const std::string& file) : module_(load(file)) { module_.eval(); }

  const troupe::serve::Signature& signature() const override { return none_; }  // The file has no shapes.

  Values predict(const Values& inputs) override {
    c10::InferenceMode only_forward;
    torch::jit::Kwargs given;
    for (const auto& input : inputs) {
      if (!input.numbers.defined())
        throw std::invalid_argument("input " + input.name + " must be numeric, got BYTES");
      given[input.name] = troupe::to_torch(input.numbers).to(device_);
    }
    auto forward = module_.get_method("forward");
    try {
      std::vector<c10::IValue> self = {module_._ivalue()};
      forward.function().getSchema().checkAndNormalizeInputs(self, given);
    } catch (const std::exception&) {
      throw std::invalid_argument("the input names do not match " +
                                  c10::toString(forward.function().getSchema()));
    }
    Values out;
    try {
      add(out, forward({}, given));
    } catch (const std::exception& failure) {
      // The traceback shows the model's code, so it is only logged. The client gets its last line.
      std::string why = failure.what();
      std::fprintf(stderr, "%s\n", why.c_str());
      why.erase(why.find_last_not_of('\n') + 1);
      why.erase(0, why.rfind('\n') + 1);
      if (troupe::tools::is_about_inputs(why)) throw std::invalid_argument(why);
      throw std::runtime_error(why);
    }
    return out;
  }

 private:
  torch::jit::Module load(const std::string& file) const try {
    return torch::jit::load(file, device_);
  } catch (const c10::Error& failure) {
    throw std::runtime_error(file + " must be saved with torch.jit.save, not torch.save: " + failure.msg());
  }

  // Parts of a dictionary get dotted names. Other tensors are numbered in the order of the result.
  static void add(Values& to, const c10::IValue& found, std::string name = "") {
    auto add_element = [&, index = 0](const c10::IValue& one) mutable {
      add(to, one, name.empty() ? "" : name + "." + std::to_string(index++));
    };
    if (found.isGenericDict()) {
      for (const auto& one : found.toGenericDict()) {
        std::string key = one.key().isString() ? one.key().toStringRef() : c10::str(one.key());
        add(to, one.value(), name.empty() ? key : name + "." + key);
      }
    } else if (found.isTuple()) {
      for (const auto& one : found.toTupleRef().elements()) add_element(one);
    } else if (found.isList()) {
      for (const auto& one : found.toListRef()) add_element(one);
    } else {
      if (name.empty()) name = to.empty() ? "output" : "output_" + std::to_string(to.size());
      if (std::ranges::find(to, name, &troupe::serve::Value::name) != to.end())
        throw std::runtime_error("forward() returned several values with the name " + name);
      to.push_back(to_value(name, found));
    }
  }

  static troupe::serve::Value to_value(const std::string& name, const c10::IValue& found) {
    if (found.isString() || found.isNone())
      return {name, {}, {}, {found.isNone() ? "null" : found.toStringRef()}};
    if (!found.isTensor() && !found.isScalar())
      throw std::runtime_error("forward() must return tensors, numbers or strings, got " + found.tagKind());
    at::Tensor numbers =
        found.isTensor() ? found.toTensor().cpu().contiguous() : at::scalar_to_tensor(found.toScalar());
    return {name, numbers.sizes().vec(), troupe::from_torch(numbers), {}};
  }

  at::Device device_ = at::hasCUDA() ? at::kCUDA : at::kCPU;
  torch::jit::Module module_;
  troupe::serve::Signature none_;
};

}  // namespace

int main(int argc, char** argv) { return troupe::tools::run_backend<TorchScript>(argc, argv); }
