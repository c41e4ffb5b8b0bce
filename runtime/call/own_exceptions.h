// The user-defined exception types that are rethrown in the caller with their original type.
//
// They are registered before the process has other threads. Any thread may read them.
#pragma once

#include <string>
#include <typeinfo>

#include "core/base/error.h"

namespace troupe {

struct OwnException {
  const std::type_info* type;
  std::string (*save)();                   // Serializes the exception that is being handled.
  void (*raise)(const std::string& held);  // Deserializes and throws it.
};

void register_exception(const OwnException& exception);
// Call it in a catch block, with an error that already has the exception's type.
void save_exception(Error& error);
// Throws the error's exception if this program has registered its type.
void raise_exception(const Error& error);

std::string readable_type(const char* mangled);

}  // namespace troupe
