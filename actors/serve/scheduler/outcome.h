// The result of one request to a model. Plain data; any thread.
#pragma once

#include <exception>
#include <functional>
#include <string>

#include "troupe/serve.h"

namespace troupe::serve {

struct Outcome {
  Values outputs;
  int status = 200;
  std::string why;       // The message for the client, if the status is not 200.
  bool is_lost = false;  // The replica exited or hung during the request.
  // The version has given its replicas to another one, and has not started the request. Route it again.
  bool is_rerouted = false;
  bool is_programming_error = false;
  bool is_cluster_fault =
      false;  // A node was lost or had no resources, which says nothing about the version.

  // The model's process has exited or hung on a node that is alive.
  bool is_model_exit() const { return is_lost && status != 503 && !is_cluster_fault; }
};
using OnOutcome = std::function<void(Outcome)>;

inline constexpr char kStreamTimeoutMessage[] = "the stream has reached its time limit (stream_timeout)";
inline constexpr char kRequestTimeoutMessage[] = "the request timed out waiting for the model (timeout)";
inline constexpr char kDecoupledMessage[] =
    "this model is decoupled, so it streams its responses; use ModelStreamInfer of gRPC, or generate_stream";

Outcome rerouted_outcome();

// Returns the outcome for an exception of a model.
Outcome outcome_of(const std::exception& failure);

// Returns how the outputs differ from the signature, or an empty string.
std::string check_outputs(const Values& outputs, const Signature& signature);

}  // namespace troupe::serve
