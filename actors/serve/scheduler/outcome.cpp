#include "actors/serve/scheduler/outcome.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/serve/model/worker.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/values.h"
#include "troupe/errors.h"

namespace troupe::serve {

Outcome rerouted_outcome() { return {{}, 503, "the model is being updated; retry the request", false, true}; }

Outcome outcome_of(const std::exception& failure) {
  if (const auto* wrong = dynamic_cast<const BadRequest*>(&failure))
    return {{}, wrong->status, wrong->what()};
  const auto* ours = dynamic_cast<const Failure*>(&failure);
  if (ours == nullptr) return {{}, 500, std::string("the model failed: ") + failure.what()};
  const Error& error = ours->error();
  if (dynamic_cast<const ClusterFault*>(ours) != nullptr) {
    bool is_unavailable = error.kind == ErrorKind::unavailable;
    return {.outputs = {},
            .status = is_unavailable ? 503 : 500,
            .why = error.message,
            .is_lost = true,
            .is_cluster_fault = true};
  }
  if (error.kind == ErrorKind::unavailable) return {{}, 503, error.message, true};
  bool is_lost = error.kind == ErrorKind::actor_died || error.kind == ErrorKind::deadline_exceeded;
  return {{},      500,   "the model failed: " + error.message,
          is_lost, false, dynamic_cast<const ProgrammingError*>(ours) != nullptr};
}

std::string check_outputs(const Values& outputs, const Signature& signature) {
  if (signature.is_informational) return "";
  for (const Port& port : signature.outputs) {
    auto found = std::ranges::find(outputs, port.name, &Value::name);
    if (found == outputs.end()) return fmt::format("the model did not return the output '{}'", port.name);
    if (!fits(found->shape, port.shape) || datatype_of(*found) != port.datatype)
      return fmt::format("the model's output '{}' must be {} {}, got {} {}", port.name, port.datatype,
                         to_string(port.shape), datatype_of(*found), to_string(found->shape));
  }
  return "";
}

}  // namespace troupe::serve
