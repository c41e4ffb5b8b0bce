// troupe-onnx: serves an ONNX file with ONNX Runtime.
#include <onnxruntime_cxx_api.h>

#include <algorithm>
#include <cstring>

#include "actors/serve/protocol/values.h"
#include "tools/backends/backend.h"

namespace {

using troupe::serve::Port;
using troupe::serve::Value;
using troupe::serve::Values;

// Indexed by ONNX's type numbers.
constexpr std::string_view kDatatypes[] = {"",       "FP32",   "UINT8", "INT8", "UINT16", "INT16",
                                           "INT32",  "INT64",  "BYTES", "BOOL", "FP16",   "FP64",
                                           "UINT32", "UINT64", "",      "",     "BF16"};

Port port_of(const std::string& name, const Ort::TypeInfo& type) {
  std::size_t kind =
      type.GetONNXType() == ONNX_TYPE_TENSOR ? type.GetTensorTypeAndShapeInfo().GetElementType() : 0;
  if (kind >= std::size(kDatatypes) || kDatatypes[kind].empty())
    throw std::runtime_error(name +
                             " has an unsupported type; only numeric and string tensors can be served");
  return {name, std::string(kDatatypes[kind]), type.GetTensorTypeAndShapeInfo().GetShape()};
}

std::vector<const char*> names_of(const std::vector<Port>& ports) {
  std::vector<const char*> out;
  out.reserve(ports.size());
  for (const Port& port : ports) out.push_back(port.name.c_str());
  return out;
}

Value from_onnx(const Port& port, const Ort::Value& found) {
  auto shape = found.GetTensorTypeAndShapeInfo();
  Value out{port.name, shape.GetShape(), {}, {}};
  if (auto dtype = troupe::serve::to_dtype(port.datatype)) {
    out.numbers = troupe::Tensor::zeros(*dtype, troupe::Dims(out.shape));
    if (shape.GetElementCount() > 0)
      std::memcpy(out.numbers.data(), found.GetTensorRawData(), out.numbers.nbytes());
  } else {
    for (std::size_t i = 0; i < shape.GetElementCount(); ++i)
      out.texts.push_back(found.GetStringTensorElement(i));
  }
  return out;
}

// ONNX Runtime does not read this variable itself.
Ort::SessionOptions session_options() {
  Ort::SessionOptions options;
  if (const char* threads = std::getenv("OMP_NUM_THREADS"))
    options.SetIntraOpNumThreads(std::max(std::atoi(threads), 0));
  return options;
}

class Onnx final : public troupe::serve::Model {
 public:
  explicit Onnx(const std::string& file) : session_(environment_, file.c_str(), session_options()) {
    signature_.is_informational =
        true;  // A file may leave a rank open, or declare shapes that it does not keep.
    for (std::size_t i = 0; i < session_.GetInputCount(); ++i)
      signature_.inputs.push_back(
          port_of(session_.GetInputNameAllocated(i, memory_).get(), session_.GetInputTypeInfo(i)));
    for (std::size_t i = 0; i < session_.GetOutputCount(); ++i)
      signature_.outputs.push_back(
          port_of(session_.GetOutputNameAllocated(i, memory_).get(), session_.GetOutputTypeInfo(i)));
  }

  const troupe::serve::Signature& signature() const override { return signature_; }

  Values predict(const Values& inputs) override {
    std::vector<const char*> takes;
    std::vector<const char*> gives = names_of(signature_.outputs);
    Values owned = inputs;
    std::vector<Ort::Value> given;
    for (Value& input : owned) {
      auto port = std::ranges::find(signature_.inputs, input.name, &Port::name);
      if (port != signature_.inputs.end() && port->datatype == "FP64" && datatype_of(input) == "FP32")
        input.numbers = input.numbers.to(troupe::DType::f64);
      if (std::ranges::find(input.texts, troupe::serve::kMissingText) != input.texts.end())
        throw std::invalid_argument("input " + input.name + " must contain strings, got null");
      takes.push_back(input.name.c_str());
      given.push_back(to_onnx(input));
    }
    for (const Port& port : signature_.inputs)
      if (std::ranges::find(inputs, port.name, &Value::name) == inputs.end())
        throw std::invalid_argument("input '" + port.name + "' is missing");
    std::vector<Ort::Value> found;
    try {
      found = session_.Run(Ort::RunOptions(), takes.data(), given.data(), given.size(), gives.data(),
                           gives.size());
    } catch (const Ort::Exception& failure) {
      if (failure.GetOrtErrorCode() == ORT_INVALID_ARGUMENT || troupe::tools::is_about_inputs(failure.what()))
        throw std::invalid_argument(failure.what());
      throw;
    }
    Values out;
    for (std::size_t i = 0; i < found.size(); ++i) out.push_back(from_onnx(signature_.outputs[i], found[i]));
    return out;
  }

 private:
  Ort::Value to_onnx(const Value& value) {
    auto type = static_cast<ONNXTensorElementDataType>(std::ranges::find(kDatatypes, datatype_of(value)) -
                                                       kDatatypes);
    if (troupe::Tensor numbers = value.numbers; numbers.defined())
      return Ort::Value::CreateTensor(memory_.GetInfo(), numbers.data(), numbers.nbytes(), value.shape.data(),
                                      value.shape.size(), type);
    auto out = Ort::Value::CreateTensor(memory_, value.shape.data(), value.shape.size(), type);
    for (std::size_t i = 0; i < value.texts.size(); ++i)
      out.FillStringTensorElement(value.texts[i].c_str(), i);
    return out;
  }

  Ort::Env environment_;
  Ort::AllocatorWithDefaultOptions memory_;
  Ort::Session session_;
  troupe::serve::Signature signature_;
};

}  // namespace

int main(int argc, char** argv) { return troupe::tools::run_backend<Onnx>(argc, argv); }
