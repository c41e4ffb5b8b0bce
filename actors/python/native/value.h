// Arguments and results as the runtime handles them: encoded, and without any Python object, so that its
// threads need no GIL. docs/design/python.md has the formats.
//
// Plain values; any thread. Reading throws DecodeError.
#pragma once

#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "actors/python/native/session.h"
#include "actors/python/native/typed_method.h"
#include "troupe/handle.h"
#include "troupe/object.h"

namespace troupe::python {

class Outcome;

using Actor = InSession<std::shared_ptr<detail::ActorRef>>;

// Without an object store, no actor can end with its handles, so it runs until its owner ends.
std::shared_ptr<Actor> spawn_counted(const ClassTable& table, const ActorOptions& options,
                                     const Writer& arguments);
void expect_own_user(const Invocation& call);  // Only they may send pickles. Throws ForeignException.

using AnyObject = ObjectRef<Tensor>;  // The value that refers to it knows its format.

// What a value refers to besides its bytes.
struct Part {
  std::variant<Tensor, AnyObject, std::shared_ptr<Actor>, std::shared_ptr<Outcome>> what;
  std::size_t offset = 0;  // Where it belongs in the bytes of a typed value.
};

struct Value {
  enum class Tag : std::uint8_t {
    none,
    boolean,
    integer,
    real,
    text,
    bytes,
    pickled,
    stored,     // Like `pickled`, but the last part is an object with the bytes.
    array,      // A NumPy array, which is the only part. The bytes are empty, or its fingerprint.
    reference,  // The value of its only part, which is an outcome.
    several,    // Each part is the outcome of one result.
    joined,     // The next element of a call's joined arguments.
    typed,      // The encoding of a C++ type, without its parts.
    object,     // The referent of a C++ type's object reference, which is the only part.
  };

  Tag tag = Tag::none;
  bool is_for_cpp = false;  // A typed value is written as C++ reads it, without a tag and a signature.
  std::uint32_t type = 0;   // An index into the types of `method`.
  std::string bytes;
  std::vector<Part> parts;
  std::shared_ptr<const TypedMethod> method;

  // Returns whether it consists of objects only, so that a repeated call can replace all of it.
  bool is_all_stored() const;

  void write(Writer& to) const;
  static Value read(Reader& from);
  // Reads what C++ has written.
  static Value read_typed(Reader& from, std::shared_ptr<const TypedMethod> method, std::uint32_t type);

  template <class Archive>
  void save(Archive& archive) const {
    write(archive.writer());
  }
  template <class Archive>
  void load(Archive& archive) {
    *this = read(archive.reader());
  }
};

// The arguments of a Python callable.
struct Call {
  std::uint16_t returns = 1;
  bool streams = false;
  bool has_backpressure = false;  // Only for a generator function.
  std::uint32_t max_calls = 0;    // Unless it is 0, a worker runs this function at most that often.
  // Arguments that need a pickle share one, so that an object in several of them stays one object. Unless
  // this is 0, it is the position of their tuple, counted from the end. The others have the tag `joined`.
  std::uint32_t joined = 0;
  std::string name;
  std::vector<std::string> keywords;  // Those of the last arguments.
  std::vector<Value> arguments;       // A call from C++ has one typed tuple, and a function is its first.
  std::shared_ptr<const TypedMethod> method;  // It is null unless the caller is C++, and is not written.
  std::uint64_t preferred_node = 0;           // Of a function. It is not written.

  // Returns the references among the arguments that are not done. The call cannot be written before they are.
  std::vector<std::shared_ptr<Outcome>> pending() const;
  void write(Writer& to) const;
  static Call read(Reader& from);
  static Call read_typed(Reader& from);  // See kTypedMethod.

  template <class Archive>
  void save(Archive& archive) const {
    write(archive.writer());
  }
  template <class Archive>
  void load(Archive& archive) {
    *this = read(archive.reader());
  }
};

}  // namespace troupe::python
