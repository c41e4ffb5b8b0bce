// A process that runs one model. Tensors pass through shared memory, and messages through a socket. The
// process is the Python runner, or a program that calls troupe::serve::run_model().
//
//   ← {"inputs":{…},"outputs":{…},"parameters":bool,"informational":bool,"generates":bool,"linked":bool}
//     when the model is loaded. A linked process also listens on a second socket (engine/link.h), and may load
//     its model only after that is connected.
//   → {"inputs":[{"name","datatype","shape","at"}],"end":N}   at: a memory offset; N: where outputs may begin
//   ← {"outputs":[{"name","datatype","shape","at","size"}]} or {"error":"…","is_input","is_bug"}
//   → {"plain":[…],"end":N}, answered likewise (protocol/plain.h)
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
#include "actors/serve/process/replica_program.h"

namespace troupe::serve {

class ModelProcess final : public Worker {
 public:
  // Returns when the model has loaded, and otherwise throws with the program's output. The directory of the
  // shared memory and the socket is appended to the command.
  ModelProcess(const ProcessOptions& options, const std::stop_token& unwanted, ListFiles written_files = {});
  ~ModelProcess() override;  // Gives the process a few seconds to exit by itself.

  const Signature& signature() const override;
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnChunk& on_piece) override;
  bool has_ended() override;
  bool generates() const override;
  OpenPipe pipe() const override;
  ListFiles written_files() const override { return written_files_; }

 private:
  struct State;
  std::unique_ptr<State> state_;
  ListFiles written_files_;
};

}  // namespace troupe::serve
