// A call as the typed layer passes it to the routes (route.h). Both parts live on the caller's stack.
#pragma once

#include <cstdint>

namespace troupe {

class Invocation;
class Writer;
struct ClassFace;
struct Route;
namespace codec_internal {
struct MethodType;
}

// Provides the arguments of a call.
class CallSource {
 public:
  virtual void encode(Writer& to) = 0;
  virtual Invocation* make_local() = 0;

 protected:
  ~CallSource() = default;
};

struct CallRequest {
  static constexpr std::uint16_t kNoPing = 0xffff;  // The delivery of a one-way message is not tracked.
  std::uint16_t method = 0;
  std::uint16_t ping = kNoPing;   // For one-way messages: kPing, which confirms their delivery.
  const ClassFace* of = nullptr;  // The class that numbers the method, or null for the actor's own.
  std::uint64_t key = 0;          // Unless it is 0, it identifies the method by signature (interface.h).
  const codec_internal::MethodType* type = nullptr;  // An actor in another language needs it.
  int retries = 0;
  std::int64_t deadline = 0;  // In steady nanoseconds, or 0 for no deadline.
  std::uint32_t credit = 0;
  std::uint64_t trace = 0;

  // Returns a copy with the receiver's number for the method.
  CallRequest numbered(std::uint16_t number) const {
    CallRequest out = *this;
    out.method = number;
    out.of = nullptr;
    out.key = 0;
    return out;
  }
};

}  // namespace troupe
