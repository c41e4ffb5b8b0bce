#include "core/base/error.h"

#include <cerrno>
#include <cstring>
#include <stdexcept>

namespace troupe {

const char* to_string(ErrorKind kind) {
  switch (kind) {
    case ErrorKind::internal:
      return "internal error";
    case ErrorKind::invalid_argument:
      return "invalid argument";
    case ErrorKind::not_found:
      return "not found";
    case ErrorKind::already_exists:
      return "already exists";
    case ErrorKind::unavailable:
      return "unavailable";
    case ErrorKind::actor_died:
      return "actor died";
    case ErrorKind::actor_error:
      return "actor error";
    case ErrorKind::deadline_exceeded:
      return "deadline exceeded";
    case ErrorKind::cancelled:
      return "cancelled";
    case ErrorKind::overloaded:
      return "overloaded";
    case ErrorKind::unauthenticated:
      return "not authenticated";
    case ErrorKind::infeasible:
      return "infeasible";
    case ErrorKind::mismatch:
      return "mismatch";
    case ErrorKind::cycle:
      return "cycle of calls";
    case ErrorKind::resource_exhausted:
      return "resource exhausted";
    case ErrorKind::object_lost:
      return "object lost";
    case ErrorKind::object_store_full:
      return "object store full";
    case ErrorKind::wrong_device:
      return "wrong device";
    case ErrorKind::device_memory_exceeded:
      return "device memory exceeded";
  }
  return "unknown error";
}

Error::Error(ErrorKind k, std::string m) : kind(k), message(std::move(m)) {}

Result<void>::Result(Error error) : expected(std::unexpect, std::move(error)) {}

void throw_unchecked(const Error& error) { throw std::logic_error("unchecked error: " + error.describe()); }

Error& Error::because(Error inner) {
  cause = std::make_shared<const Error>(std::move(inner));
  return *this;
}

std::string Error::describe() const {
  std::string text = to_string(kind);
  text += ": ";
  if (!type.empty()) text += type + ": ";
  text += message;
  for (const Error *outer = this, *inner = cause.get(); inner != nullptr;
       outer = inner, inner = inner->cause.get()) {
    bool said = outer->message.ends_with(inner->message);
    if (said && inner->kind == outer->kind && inner->type.empty()) continue;
    text += "\n  caused by ";
    text += to_string(inner->kind);
    if (!inner->type.empty()) text += ": " + inner->type;
    if (!said) text += ": " + inner->message;
  }
  return text;
}

std::string shortened_message(std::string_view text) {
  constexpr std::size_t kLongest = 1 << 20, kRemark = 64;
  if (text.size() <= kLongest) return std::string(text);
  std::size_t kept = kLongest - kRemark;
  for (int i = 0; i < 3 && (text[kept] & 0xc0) == 0x80; ++i) --kept;  // not inside of a character
  return std::string(text.substr(0, kept)) + "… (" + std::to_string(text.size() - kept) + " more bytes)";
}

Error system_error(int number, const std::string& what) {
  ErrorKind kind = ErrorKind::unavailable;
  switch (number) {
    case ENOSPC:
    case EDQUOT:
    case EMFILE:
    case ENFILE:
    case EAGAIN:
    case ENOMEM:
    case ENOBUFS:
      kind = ErrorKind::resource_exhausted;
      break;
    case EADDRINUSE:
    case EEXIST:
      kind = ErrorKind::already_exists;
      break;
    case ENOENT:
      kind = ErrorKind::not_found;
      break;
    case EINVAL:
    case EACCES:
    case EPERM:
      kind = ErrorKind::invalid_argument;
      break;
    default:
      break;
  }
  Error error(kind, what + ": " + std::strerror(number));
  error.error_number = static_cast<std::int16_t>(number);
  return error;
}

// Not in the header, where every program would compile them.
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

}  // namespace troupe
