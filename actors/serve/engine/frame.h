// The messages between a gateway and a replica that takes many requests at once. Either side may call the
// other. python/_troupe_serve/link.py has the replica's side.
//
// A frame is its head's size and its body's size (32 bits each), an id (64 bits) and its kind (8 bits), all
// little-endian, followed by the head and the body. A head consists of fields that are separated by zero
// bytes.
//
// Pure; one thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::serve {

enum class FrameKind : std::uint8_t {
  // From the caller, which chooses the id.
  call = 1,    // The first field names the operation.
  cancel = 2,  // The caller has left.
  credit = 3,  // The caller has consumed the number of bytes in the head.
  // From the side that is called.
  part = 4,
  end = 5,   // The last part.
  fail = 6,  // The fields are an HTTP status, "bug" or nothing, and a message.
  done = 7,  // After `end`, `fail` or `cancel`: the replica's code has returned.
  // From the gateway to a replica whose description has "stops": it runs its shutdown code, and exits.
  stop = 11,
  // From the replica, without an id.
  ready = 8,   // The body describes the model as JSON (scheduler/repository.h).
  broken = 9,  // The body says why the replica cannot load its model, or why it must be replaced.
  started =
      10,  // The id is the number of calls that the replica has received. It has run no code for later ones.
};

struct Frame {
  FrameKind kind = FrameKind::call;
  std::uint64_t id = 0;
  std::string head{};
  std::string body{};

  std::size_t size() const;  // With its header.
};

// The side that is called pauses while the caller has not consumed this many bytes of parts.
inline constexpr std::size_t kCreditWindow = std::size_t{64} << 10;

void append_frame(std::string& to, const Frame& frame);

class FrameReader {
 public:
  void feed(std::string_view bytes);
  // Returns nothing until a frame is complete. Its kind may be none of FrameKind.
  std::optional<Frame> next();

 private:
  std::string unread_;
  std::size_t begin_ = 0;
};

// Returns at least one field. The last of `max` fields is the rest of the head.
std::vector<std::string> split_fields(std::string_view head, std::size_t max = SIZE_MAX);
std::string join_fields(std::initializer_list<std::string_view> fields);

struct FrameFailure {
  int status = 500;
  bool is_programming_error = false;
  std::string message{};

  static FrameFailure read(std::string_view head);
  std::string to_head() const;
};

}  // namespace troupe::serve
