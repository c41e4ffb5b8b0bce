// Converts between Python objects and values. pickled_values.cpp has the conversions for Python callees, and
// to_cpp.cpp and from_cpp.cpp those for C++ types.
//
// All of it requires the GIL. Errors: Failure, DecodeError, and Python's exceptions.
#pragma once

#include <chrono>

#include "actors/python/native/gil.h"
#include "actors/python/native/outcome.h"

namespace troupe::python {

// The classes that Python sees.
struct PyObjectRef {
  std::shared_ptr<Outcome> outcome;
};
struct PyActor {
  std::shared_ptr<Actor> actor;
};

using FetchTimeout = std::chrono::milliseconds;
inline constexpr std::size_t kMaxInlineBytes = 100 << 10;
inline constexpr std::size_t kNeverStored = ~std::size_t{0};

// Copies the object's current state. Data of more than `max_inline_bytes` goes to the object store.
Value to_value(nb::handle object, std::size_t max_inline_bytes = kMaxInlineBytes);
// Moves the bytes of a pickled value to the object store if they exceed the limit and there is a store.
void store_if_large(Value& value, std::size_t max_inline_bytes);
// Moves them there too if the value has other objects, so that a lost result is recomputed as a whole.
void store_as_a_whole(Value& value);
// An ObjectRef among the arguments stands for its value.
Call to_call(const nb::args& args, const nb::kwargs& kwargs, std::size_t max_inline_bytes = kMaxInlineBytes);

nb::object to_python(const Value& value, FetchTimeout timeout = kObjectPatience);
// Returns the value of an outcome that is done, or raises its error.
nb::object to_python(const Outcome& outcome, FetchTimeout timeout = kObjectPatience);
[[noreturn]] void raise_error(const Error& error, Origin origin);
nb::object wait_and_read(Outcome& outcome, std::int64_t limit = 0);  // See Outcome::wait().

// Collects the modules, classes, functions and code that this thread pickles while it exists.
class Survey {
 public:
  Survey();
  ~Survey();
  Survey(const Survey&) = delete;
  // Returns what this function of troupe._preload makes of them.
  std::string libraries(const char* function) const;

 private:
  nb::dict seen_;
  PyObject* outer_;
};

// For __reduce__() during to_value(). Returns a callable and its arguments.
nb::tuple reduce_part(Part part, const char* class_name);
bool is_pickling();
void bind_parts(nb::module_& module);

// These raise a TypeError that names `callee` and the part of the value. The tensors of the result are views.
Value to_cpp_arguments(const std::shared_ptr<const TypedMethod>& method, const nb::args& args,
                       const std::string& callee);
// Returns whether each argument already has the Python type of its parameter. It waits for references.
bool has_exact_kinds(const TypedMethod& method, const nb::args& args);
Value to_cpp_result(const std::shared_ptr<const TypedMethod>& method, nb::handle result);

nb::object from_cpp(const Value& value, FetchTimeout timeout);

}  // namespace troupe::python
