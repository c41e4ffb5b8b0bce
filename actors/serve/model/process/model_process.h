// One process that has a model: arrays in memory that both see, words through a socket. What runs there is
// runner.py, or a program that calls troupe::serve::run_model().
//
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

#include "actors/serve/model/worker.h"

namespace troupe::serve {

struct ProcessOptions {
  std::vector<std::string> command;  // what it runs; the folder for the memory and the socket comes last
  std::string folder;                // with the model's files, in which it runs
  std::string title;                 // stands before each line that it writes
  std::chrono::milliseconds patience{30'000};  // with an answer
};

class ModelProcess final : public Worker {
 public:
  // Returns when the model has been loaded. Throws with what the program has written when it has not.
  ModelProcess(const ProcessOptions& options, const std::stop_token& unwanted);
  ~ModelProcess() override;

  const Signature& signature() const override;
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnPiece& on_piece) override;
  bool has_ended() override;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace troupe::serve
