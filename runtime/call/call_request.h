// A call as the typed layer passes it to the routes (route.h). Both parts live on the caller's stack.
#pragma once

#include <cstdint>

namespace troupe {

class ValueConversion;
class Invocation;
class Writer;
struct ClassFace;
struct MethodSignature;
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
  bool may_drop_fields = false;   // The user has consented to the loss of fields that the receiver lacks.
  const ClassFace* of = nullptr;  // The class that numbers the method, or null for the actor's own.
  std::uint64_t key = 0;          // Unless it is 0, it identifies the method by signature (interface.h).
  // With a key: the types of the arguments and the result, if they are known. A callback's has no name.
  const MethodSignature* signature = nullptr;
  const ValueConversion* result_conversion = nullptr;  // It is set together with the receiver's number.
  const codec_internal::MethodType* type = nullptr;    // An actor in another language needs it.
  int retries = 0;
  std::int64_t deadline = 0;  // In steady nanoseconds, or 0 for no deadline.
  std::uint32_t credit = 0;
  std::uint64_t trace = 0;

  // Returns a copy with the receiver's number for the method.
  CallRequest numbered(std::uint16_t number, const ValueConversion* of_result = nullptr) const {
    CallRequest out = *this;
    out.result_conversion = of_result;
    out.method = number;
    out.of = nullptr;
    out.key = 0;
    return out;
  }
};

}  // namespace troupe
