// Requests that Troupe itself sends to a model: warm-up requests, and the replayed requests of clients.
//
// Thread: that of the model. Errors: those of the model, and BadRequest for an invalid warm-up request.
#pragma once

#include <chrono>
#include <string>

#include "actors/serve/model/model.h"
#include "actors/serve/model/worker.h"

namespace troupe::serve {

enum class Route : unsigned char { infer, generate, plain };

struct Probe {
  Values inputs;              // The tensors, or a plain request (protocol/plain.h).
  std::string prompt{};       // The JSON of a generation request, or empty.
  bool is_synthetic = false;  // No client has sent it.

  Route route() const;
};

// Takes the body of an inference request, the body of a generation request, or a plain request of the form
// {"method": …, "path": …, "query": …, "type": …, "body": …}.
Probe read_probe(const std::string& json, const Signature& signature);
// Throws BadRequest if the JSON is none of these. It does not need the model.
void check_probe(const std::string& json);

// Returns the outputs of an inference request. A generation is stopped after `max_generation`. A plain
// response with an error status is thrown as BadRequest with that status.
Values send_probe(Model& model, const Probe& probe, std::chrono::milliseconds max_generation);

// Sends the warm-up requests to an additional replica. The model may reject a row of zeros, but no request
// that the user has supplied.
void warm_up_worker(Worker& worker, const WarmupOptions& options, std::chrono::milliseconds max_generation);

}  // namespace troupe::serve
