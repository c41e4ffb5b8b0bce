// troupe-torchscript: serves what torch.jit.save has written, by libtorch.
#include <ATen/Context.h>
#include <c10/core/InferenceMode.h>
#include <torch/csrc/jit/serialization/import.h>
#include <troupe/torch.h>

#include "tools/backends/backend.h"

namespace {

using troupe::serve::Values;

// The file has no shapes, and libtorch one kind of error: only its words tell. As in runner.py.
bool is_about_inputs(const std::string& why) {
  for (const char* words : {"shape", "imension", "size of tensor", "size mismatch", "input of size",
                            "expected input", "dtype", "scalar type"})
    if (why.find(words) != why.npos) return true;
  return false;
}

class TorchScript final : public troupe::serve::Model {
 public:
  explicit TorchScript(const std::string& file) : module_(load(file)) { module_.eval(); }

  const troupe::serve::Signature& signature() const override { return none_; }  // the file has no shapes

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
      // The log has the traceback, with the model's code; the client its last line.
      std::string why = failure.what();
      std::fprintf(stderr, "%s\n", why.c_str());
      why.erase(why.find_last_not_of('\n') + 1);
      why.erase(0, why.rfind('\n') + 1);
      if (is_about_inputs(why)) throw std::invalid_argument(why);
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

  static void add(Values& to, const c10::IValue& found, std::string name = "") {
    if (found.isGenericDict()) {
      for (const auto& one : found.toGenericDict()) add(to, one.value(), one.key().toStringRef());
    } else if (found.isTuple()) {
      for (const auto& one : found.toTupleRef().elements()) add(to, one);
    } else if (found.isList()) {
      for (const auto& one : found.toListRef()) add(to, one);
    } else if (found.isTensor()) {
      if (name.empty()) name = to.empty() ? "output" : "output_" + std::to_string(to.size());
      at::Tensor numbers = found.toTensor().cpu().contiguous();
      to.push_back({name, numbers.sizes().vec(), troupe::from_torch(numbers), {}});
    } else {
      throw std::runtime_error("forward() must return tensors, got " + found.tagKind());
    }
  }

  at::Device device_ = at::hasCUDA() ? at::kCUDA : at::kCPU;
  torch::jit::Module module_;
  troupe::serve::Signature none_;
};

}  // namespace

int main(int argc, char** argv) {
  return troupe::tools::run_backend<TorchScript>({".pt", ".pth", ".ts"}, argc, argv);
}
