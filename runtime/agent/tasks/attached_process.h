// The standard streams and the exit status of a command that runs in a task's allocation.
//
// Owner: its session (attached_sessions.h). Destroying it terminates the command. Thread: the control thread.
// The object must outlive its promises. One read and one write may be in flight.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "core/control/readiness.h"
#include "core/protocol/jobs.capnp.h"
#include "runtime/agent/tasks/supervisor_starter.h"

namespace troupe::node_tasks {

class AttachedCommand {
 public:
  // One side of a command's standard input, output and error.
  using StandardStreams = std::array<UniqueFd, 3>;

  struct Output {
    std::uint64_t number = 0;  // From 1.
    std::string bytes;
    bool is_error = false;
    std::int32_t status = -1;  // It is set after the last bytes.
  };

  // A command that cannot be executed prints the reason and exits with status 127. `io` must outlive the
  // result.
  static Result<std::unique_ptr<AttachedCommand>> start(asio::io_context& io, SupervisorStarter& starter,
                                                        const Launch& launch,
                                                        wire::ExecRequest::Reader request);
  AttachedCommand(asio::io_context& io, UniqueFd supervisor, StandardStreams streams, bool is_terminal);

  // The bytes must outlive the promise. Input that the command no longer accepts is discarded, as in a shell
  // pipeline.
  kj::Promise<void> write(std::string_view bytes);
  std::uint64_t input_bytes() const { return input_bytes_; }  // This includes those of canceled writes.
  kj::Promise<void> close_input();
  void resize(std::uint16_t rows, std::uint16_t columns);

  kj::Promise<void> read();  // Resolves when output() has been replaced.
  const Output& output() const { return output_; }

  void terminate() { supervisor_.close(); }

 private:
  using Descriptor = asio::posix::stream_descriptor;

  void read_status();

  Descriptor input_;
  std::array<Descriptor, 2> outputs_;
  // Closing it terminates the command. It is closed first, so that the end of the input is not taken for an
  // exit.
  Descriptor supervisor_;
  bool is_terminal_;
  bool is_at_line_start_ = true;
  bool is_input_closed_ = false;
  bool is_reading_ = false;
  bool is_writing_ = false;
  std::uint64_t input_bytes_ = 0;
  std::size_t next_stream_ = 0;  // The streams take turns, so that neither can starve the other.
  Output output_;
  std::optional<std::int32_t> status_;
};

}  // namespace troupe::node_tasks
