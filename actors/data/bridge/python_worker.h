// A Python process that runs the operations of actors/data/python/run_worker.py. It starts at the first call.
//
// A request is one line of JSON, followed by `size` bytes. A reply is a line with two sizes, followed by that
// much JSON and payload. Requests do not depend on earlier ones, so a request is repeated in a new process if
// the process dies. TROUPE_PYTHON selects the interpreter, and TROUPE_DATA_TIMEOUT limits each request.
//
// The owner's destructor kills the process. Calls are thread-safe and run one at a time. Errors:
// InvalidArgument (bad input or a failing user function), NotFound (a missing interpreter or package),
// DeadlineExceeded, and ActorDied.
#pragma once

#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace troupe::data {

struct PythonReply {
  nlohmann::ordered_json fields;
  std::string payload;
};

class PythonWorker {
 public:
  PythonWorker();
  ~PythonWorker();
  PythonWorker(const PythonWorker&) = delete;
  PythonWorker& operator=(const PythonWorker&) = delete;

  // Returns the worker that lives as long as this process.
  static PythonWorker& shared();

  PythonReply call(std::string_view operation, nlohmann::ordered_json request, std::string_view payload = {});
  // Ends the process to free its memory. The next call starts another one.
  void stop();

 private:
  class Process;
  std::mutex mutex_;
  std::unique_ptr<Process> process_;
};

}  // namespace troupe::data
