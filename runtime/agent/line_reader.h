// Reads lines from a pipe that Asio watches, a bounded amount each turn. Lines longer than kLongest are cut.
//
// A line that is not finished in kRest is told as it stands, and again when it has grown; the whole line is
// told in any case. What follows a carriage return takes the place of what stood there, as on a terminal:
// such a text begins with one.
//
// Owner: WorkerProcess, Job. Thread: the control thread. Dropping it closes the pipe; no callback comes after
// that.
#pragma once

#include <asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string_view>

#include "core/os/fd.h"

namespace troupe {

class LineReader {
 public:
  static constexpr std::size_t kLongest = 8 << 10;
  static constexpr auto kRest = std::chrono::milliseconds(100);
  using Line = std::function<void(std::string_view text, bool finished)>;
  using End = std::function<void()>;

  LineReader(asio::io_context& io, UniqueFd pipe, Line on_line, End on_end);
  ~LineReader();
  LineReader(const LineReader&) = delete;

  // While it is paused, only drain() reads from the pipe.
  void set_paused(bool is_paused);
  // Takes what is there without waiting, and the unfinished last line too.
  void drain();

 private:
  struct State;
  std::shared_ptr<State> state_;
};

// The text alone, for those who keep lines.
inline std::string_view without_return(std::string_view text) {
  return text.substr(!text.empty() && text.front() == '\r');
}

}  // namespace troupe
