// A replica that the cluster places: an actor with a model, and the CPUs, GPUs and memory that were asked
// for.
//
// Owner: the gateway that made it. Thread: its own process's.
#pragma once

#include <memory>
#include <string>

#include "actors/serve/model/model.h"
#include "troupe/actor.h"
#include "troupe/stream.h"

namespace troupe::serve {

std::string this_machine();  // its name

class Replica {
 public:
  // InvalidArgument: the model cannot be served there.
  Signature load(const std::string& record, const ModelOptions& options);

  Values predict(const Values& inputs);
  Generator<std::string> generate(std::string request);
  std::string machine() const { return this_machine(); }

 private:
  std::unique_ptr<Model> model_;
};

}  // namespace troupe::serve

template <>
inline constexpr auto troupe::actor<troupe::serve::Replica> =
    troupe::describe<troupe::serve::Replica>("troupe::serve::Replica")
        .methods<&troupe::serve::Replica::load, &troupe::serve::Replica::predict,
                 &troupe::serve::Replica::generate, &troupe::serve::Replica::machine>();
