// The time from troupe.init() to troupe.shutdown(). Python objects can outlive it, but the runtime's cannot.
//
// Thread-safe unless a function says otherwise. Errors: Failure.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace troupe::python {

std::uint32_t current_session();  // Returns 0 between sessions.
bool is_worker();
void expect_session(std::uint32_t session);  // Throws InvalidArgument unless it is running.

struct StartOptions {
  std::vector<std::string> worker_command;
  std::string job_name, troupe_command;
  std::string head;  // With "auto", a cluster must be running. If it is empty, one is started otherwise.
  std::vector<std::string> local_cluster;  // If there are options of `troupe local`, it is started with them.
  std::vector<std::string> worker_variables;  // NAME=value.
  // The directory to upload, if any. kUploadPathVariable stands for the path of its copy, in which workers
  // start if their PWD is that path.
  std::string working_directory;
};

// A connection to a cluster. It blocks while it is created or destroyed, and needs no GIL.
class Connection;
std::shared_ptr<Connection> connect(const StartOptions& options);

// These require the GIL. The end of a session waits until the other threads have left the runtime.
void begin_session(std::shared_ptr<Connection> connection);
void end_session();
[[noreturn]] void run_worker(void (*on_start)());

// Counts a thread that uses the runtime without the GIL. Create and destroy it with the GIL.
class SessionUse {
 public:
  SessionUse();
  ~SessionUse();
  SessionUse(const SessionUse&) = delete;
};

void keep_forever(std::shared_ptr<const void> value);
bool may_release(std::uint32_t session);

// Holds a value that refers to the runtime. Another runtime may reuse its IDs, so that one never sees it.
template <class T>
class InSession {
 public:
  explicit InSession(T value) : value_(std::move(value)) {}
  ~InSession() {
    if (!may_release(session_)) keep_forever(std::make_shared<T>(std::move(value_)));
  }
  InSession(InSession&&) noexcept = default;

  T& get() {
    expect_session(session_);
    return value_;
  }
  const T& unchecked() const { return value_; }

 private:
  T value_;
  std::uint32_t session_ = current_session();
};

}  // namespace troupe::python
