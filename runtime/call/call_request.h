// A call as the typed layer hands it to the routes (route.h). Both parts live on the caller's stack.
#pragma once

#include <cstdint>

namespace troupe {

class Invocation;
class Writer;
struct ClassFace;
struct Route;

// Its arguments.
class CallSource {
 public:
  virtual void encode(Writer& to) = 0;
  virtual Invocation* make_local() = 0;

 protected:
  ~CallSource() = default;
};

struct CallRequest {
  static constexpr std::uint16_t kNoPing = 0xffff;  // what becomes of a one-way message is not followed
  std::uint16_t method = 0;
  std::uint16_t ping = kNoPing;   // one way: kPing, which tells how far its messages have come
  const ClassFace* of = nullptr;  // the class whose number it is; null: the actor's own
  std::uint64_t key = 0;          // else 0: the method by its signature (interface.h), not by number
  int retries = 0;
  std::int64_t deadline = 0;  // steady nanoseconds, 0: none
  std::uint32_t credit = 0;
  std::uint64_t trace = 0;

  // The same by the number of the method where it goes.
  CallRequest numbered(std::uint16_t number) const {
    CallRequest out = *this;
    out.method = number;
    out.of = nullptr;
    out.key = 0;
    return out;
  }
};

}  // namespace troupe
