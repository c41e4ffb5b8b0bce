#include "runtime/call/own_exceptions.h"

#include <cxxabi.h>

#include <cstdlib>
#include <map>
#include <memory>

#include "core/codec/buffer.h"

namespace troupe {
namespace {

constexpr std::size_t kMaxExceptionBytes = 1 << 20;  // Larger exceptions arrive as ActorError.

std::map<std::string, OwnException>& listed() {
  static auto* all = new std::map<std::string, OwnException>;  // by name; threads may outlive main
  return *all;
}

}  // namespace

std::string readable_type(const char* mangled) {
  int status = 0;
  std::unique_ptr<char, void (*)(void*)> text(abi::__cxa_demangle(mangled, nullptr, nullptr, &status),
                                              std::free);
  return status == 0 ? text.get() : mangled;
}

void register_exception(const OwnException& exception) {
  listed().emplace(readable_type(exception.type->name()), exception);
}

void save_exception(Error& error) {
  auto at = listed().find(error.type);
  if (at == listed().end()) return;
  try {
    std::string held = at->second.save();
    if (held.size() < kMaxExceptionBytes) error.exception = "=" + held;
  } catch (...) {  // NOLINT(bugprone-empty-catch): its message is already known
  }
}

void raise_exception(const Error& error) {
  if (error.exception.empty()) return;
  auto at = listed().find(error.type);
  if (at == listed().end()) return;
  try {
    at->second.raise(error.exception.substr(1));
  } catch (const DecodeError&) {  // NOLINT(bugprone-empty-catch): another program's type of that name
  }
}

}  // namespace troupe
