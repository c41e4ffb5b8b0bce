// The actor that pulls the parameters from the servers, computes the gradients of its part of a batch, and
// pushes them.
//
// Owner: the run. It has no state that a restart would lose. An exception from the model fails the call.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "actors/train/parameter_server/server.h"

namespace troupe::train {

struct WorkerStep {
  double loss = 0, squared_norm = 0;  // Of the sums over its samples.
};

class ServerWorker {
 public:
  ServerWorker(const detail::Recipe& recipe, const Settings& settings, std::uint32_t index,
               std::vector<Handle<ServerShard>> servers);

  // Gives the servers the model's initial values, and returns the number of samples.
  std::uint64_t initialize_servers();
  WorkerStep step(const detail::StepPlan& plan, double lr);
  Metrics evaluate();
  std::vector<Parameter> result();

 private:
  // Returns the elements of a tensor that belong to a server.
  Tensor part_of(const Tensor& tensor, std::size_t server) const;
  void pull();
  void push(const std::vector<Tensor>& sums, std::uint32_t samples, std::uint64_t step, double lr);

  Settings settings_;
  std::uint32_t index_;
  std::vector<Handle<ServerShard>> servers_;
  std::unique_ptr<Model> model_;
  std::vector<Parameter> parameters_;
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::ServerWorker> =
    troupe::describe<troupe::train::ServerWorker>("troupe::train::ServerWorker")
        .constructor<troupe::train::detail::Recipe, troupe::train::Settings, std::uint32_t,
                     std::vector<troupe::Handle<troupe::train::ServerShard>>>()
        .methods<&troupe::train::ServerWorker::initialize_servers, &troupe::train::ServerWorker::step,
                 &troupe::train::ServerWorker::evaluate, &troupe::train::ServerWorker::result>();
