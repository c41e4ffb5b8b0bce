// One error value for the whole house; it crosses processes as wire::Failure (core/protocol/common.capnp).
// Inside the house functions return Result<T>; the public API (actors/troupe) throws exceptions made from
// these.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/base/ids.h"
#include "core/base/owned.h"

namespace troupe {

// Numbers are on the wire: append only.
enum class ErrorKind : std::uint16_t {
  internal = 0,          // a defect of Troupe
  invalid_argument = 1,  // the caller's input is wrong; the message says how to mend it
  not_found = 2,         // no such actor, name, node, job
  already_exists = 3,    // a name or port is taken
  unavailable = 4,       // could not be reached in time; may work later
  actor_died = 5,        // the actor's incarnation ended before it answered
  actor_error = 6,       // the method or constructor threw
  deadline_exceeded = 7,
  cancelled = 8,
  overloaded = 9,               // a bounded queue is full
  unauthenticated = 10,         // wrong or missing cluster token
  infeasible = 11,              // no node of the cluster could ever hold it
  mismatch = 12,                // executables or protocol versions differ
  cycle = 13,                   // a cycle of blocking calls
  resource_exhausted = 14,      // disk, memory, processes, file descriptors
  object_lost = 15,             // no copy of the object is left, and none can be made again
  object_store_full = 16,       // neither memory nor disk has room for it
  wrong_device = 17,            // a tensor of a device that is not there, or not usable for what was asked
  device_memory_exceeded = 18,  // beyond the actor's share of a GPU, or what the GPU has free
};
inline constexpr ErrorKind kLastErrorKind = ErrorKind::device_memory_exceeded;

const char* to_string(ErrorKind kind);

struct Error {
  ErrorKind kind = ErrorKind::internal;
  std::int16_t error_number = 0;  // The errno of a failed system call, or 0.
  // If the exit of a process is the cause, this is its status from waitpid(), and otherwise -1.
  std::int32_t wait_status = -1;
  std::string message;
  std::string type;                    // C++ type name of a user's exception
  std::string exception;               // what it holds, if its type is one that travels; else empty
  std::vector<std::string> backtrace;  // of the process that threw
  ActorId actor;
  std::uint32_t incarnation = 0;
  NodeId node;
  std::shared_ptr<const Error> cause;

  Error() = default;
  Error(ErrorKind k, std::string m);
  Error(const Error& other);
  Error(Error&& other) noexcept;
  Error& operator=(const Error& other);
  Error& operator=(Error&& other) noexcept;
  ~Error();

  Error& because(Error inner);
  // "kind: message", then the causes, one a line.
  std::string describe() const;
};

// Reports that the value of a Result was read although it holds this error, by throwing std::logic_error.
[[noreturn]] void throw_unchecked(const Error& error);

// A value or an Error. Unlike its base class, it converts from an Error and checks each access to its value.
template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  Result(T value) : std::expected<T, Error>(std::in_place, std::move(value)) {}
  Result(Error error) : std::expected<T, Error>(std::unexpect, std::move(error)) {}

  template <class Self>
  decltype(auto) operator*(this Self&& self) {
    if (!self.has_value()) throw_unchecked(self.error());
    return std::forward<Self>(self).std::template expected<T, Error>::operator*();
  }
  auto* operator->(this auto&& self) { return std::addressof(*self); }
};

template <>
class [[nodiscard]] Result<void> : public std::expected<void, Error> {
 public:
  Result() = default;
  Result(Error error);
};

// The first MiB of it, and how much more there was: a failure must always fit into a message.
std::string shortened_message(std::string_view text);

// "what: strerror(number)" with a kind that fits the number (ENOSPC, EMFILE, EAGAIN … are
// resource_exhausted).
Error system_error(int number, const std::string& what);

}  // namespace troupe
