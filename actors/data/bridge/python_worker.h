// A Python process that runs the operations of actors/data/python/_troupe_data/operations.py. It starts at
// the first call. In a Python program, the operations run in the program's own interpreter instead.
//
// A request is one line of JSON, followed by parts with the given `sizes`. A reply is a line with the sizes
// of its JSON and of its parts, followed by those. Requests do not depend on earlier ones, so a request is
// repeated in a new process if the process dies. TROUPE_PYTHON selects the interpreter, and
// TROUPE_DATA_TIMEOUT limits each request to it.
//
// The owner's destructor kills the process. Calls are thread-safe and run one at a time. Errors:
// InvalidArgument (bad input or a failing user function), NotFound (a missing interpreter or package),
// DeadlineExceeded, and ActorDied.
#pragma once

#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/data/base/buffer.h"

namespace troupe::data {

struct PythonReply {
  nlohmann::ordered_json fields;
  std::string payload;
};

struct PythonParts {
  nlohmann::ordered_json fields;
  std::vector<Buffer> parts;
};

struct PythonCode;

class PythonWorker {
 public:
  // `code` is null unless the operation needs a function of troupe.data.
  using Interpreter = PythonParts (*)(const std::string& request, std::span<const Buffer> parts,
                                      const PythonCode* code);
  // Makes all workers of this process use that interpreter. Call it before any other thread exists.
  static void use_own_interpreter(Interpreter interpreter);

  PythonWorker();
  ~PythonWorker();
  PythonWorker(const PythonWorker&) = delete;
  PythonWorker& operator=(const PythonWorker&) = delete;

  // Returns the worker that lives as long as this process.
  static PythonWorker& shared();

  PythonReply call(std::string_view operation, nlohmann::ordered_json request, std::string_view payload = {});
  PythonParts exchange(std::string_view operation, nlohmann::ordered_json request,
                       std::span<const Buffer> parts = {}, const PythonCode* code = nullptr);
  // Ends the process to free its memory. The next call starts another one.
  void stop();

 private:
  class Process;
  PythonParts ask_process(std::string_view operation, const std::string& line, std::span<const Buffer> parts);

  std::mutex mutex_;
  std::unique_ptr<Process> process_;
};

}  // namespace troupe::data
