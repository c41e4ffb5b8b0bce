// One process that has a model: arrays in memory that both see, words through a socket. What runs there is
// the Python runner, or a program that calls troupe::serve::run_model().
//
//   ← {"inputs":{…},"outputs":{…},"parameters":bool,"informational":bool} when the model is loaded
//   → {"inputs":[{"name","datatype","shape","at"}],"end":N}   at: in the memory; N: where outputs may begin
//   ← {"outputs":[{"name","datatype","shape","at","size"}]} or {"error":"…","is_input":bool}
//   → {"plain":[…],"end":N}, answered likewise (model/plain.h)
//   → {"generate":{…}}, ← {"piece":{…}}, → more or stop, …, ← {"end":true}
//
// Owner: a WorkerPool. Thread: one at a time.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "actors/serve/model/model.h"
#include "actors/serve/model/worker.h"

namespace troupe::serve {

struct ProcessOptions {
  std::vector<std::string> command;      // The directory of the memory and the socket is appended to it.
  std::vector<std::string> environment;  // NAME=value
  std::string folder;                    // The working directory, with the model's files.
  std::string title;                     // The prefix of each line of its output.
  ProcessLimits limits;
  std::size_t warmup_requests = 0;
};

class ModelProcess final : public Worker {
 public:
  // Returns when the model has been loaded. Throws with what the program has written when it has not.
  ModelProcess(const ProcessOptions& options, const std::stop_token& unwanted);
  ~ModelProcess() override;  // Gives the process a few seconds to exit by itself.

  const Signature& signature() const override;
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnPiece& on_piece) override;
  bool has_ended() override;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace troupe::serve
