#include <algorithm>

#include "actors/serve/protocol/infer.h"

namespace troupe::serve {
namespace {

void match_ports(InferRequest& request, const Signature& signature, const std::string& model) {
  auto of_model = [&] { return " for model " + in_quotes(model); };
  if (signature.inputs.empty()) return;
  if (request.inputs.size() != signature.inputs.size())
    throw BadRequest("expected " + std::to_string(signature.inputs.size()) + " inputs but got " +
                     std::to_string(request.inputs.size()) + of_model());
  for (std::size_t i = 0; i < signature.inputs.size(); ++i) {
    const Port& port = signature.inputs[i];
    auto found = std::find_if(request.inputs.begin(), request.inputs.end(),
                              [&](const Value& value) { return value.name == port.name; });
    if (found == request.inputs.end())
      throw BadRequest("input " + in_quotes(port.name) + " is missing" + of_model() + "; got " +
                       in_quotes(request.inputs[i].name));
    if (&*found != &request.inputs[i]) std::swap(request.inputs[i], *found);
    Value& value = request.inputs[i];
    if (port.datatype == "FP64" &&
        datatype_of(value) == "FP32") {  // The conversion is lossless, and clients often send FP32.
      auto narrow = value.numbers.span<const float>();
      Tensor wide = Tensor::empty(DType::f64, Dims(value.shape));
      std::copy(narrow.begin(), narrow.end(), wide.span<double>().begin());
      value.numbers = std::move(wide);
    }
    if (datatype_of(value) != port.datatype)
      throw BadRequest("input " + in_quotes(port.name) + " has the datatype " + datatype_of(value) +
                       of_model() + ", expected " + port.datatype);
    if (!fits(value.shape, port.shape))
      throw BadRequest("unexpected shape for input " + in_quotes(port.name) + of_model() + ". Expected " +
                       to_string(port.shape) + ", got " + to_string(value.shape));
  }
  for (const WantedOutput& wanted : request.outputs) {
    bool is_there = std::any_of(signature.outputs.begin(), signature.outputs.end(),
                                [&](const Port& port) { return port.name == wanted.name; });
    if (!is_there && !signature.outputs.empty())
      throw BadRequest("unexpected inference output " + in_quotes(wanted.name) + of_model());
  }
}

}  // namespace

void match(InferRequest& request, const Signature& signature, const std::string& model) {
  // It may have been matched with another version before.
  Values& inputs = request.inputs;
  if (!inputs.empty() && inputs.back().name == kParametersName) {
    if (!inputs.back().texts.empty()) request.parameters = inputs.back().texts[0];
    inputs.pop_back();
  }
  if (!signature.is_informational) match_ports(request, signature, model);
  if (signature.takes_parameters) inputs.push_back(parameters_value(request.parameters));
}

}  // namespace troupe::serve
