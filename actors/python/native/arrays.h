// Shares memory between tensors, objects, and the arrays of NumPy and PyTorch.
//
// All of it requires the GIL. Errors: Failure, and Python's exceptions.
#pragma once

#include <chrono>
#include <optional>
#include <span>

#include "actors/python/native/gil.h"
#include "actors/python/native/value.h"

namespace troupe::python {

// Smaller arrays travel in messages.
inline constexpr std::size_t kMinStoredBytes = 64 << 10;

// The bytes of an object as a read-only Python buffer. They stay in memory while it exists.
class ObjectMemory {
 public:
  // Waits until the object is on this node.
  static nb::object open(const AnyObject& object, std::chrono::milliseconds timeout);
  // Returns the open object that contains the bytes, or null.
  static const ObjectMemory* containing(std::span<const std::byte> bytes);
  static void bind(nb::module_& module);

  ObjectMemory(const AnyObject& object, ObjectBytes bytes);
  ~ObjectMemory();
  ObjectMemory(const ObjectMemory&) = delete;

  const AnyObject& object() const { return object_; }
  std::span<const std::byte> bytes() const { return bytes_.bytes; }
  std::uint32_t fingerprint() const { return fingerprint_; }  // Of these bytes, or 0 if it is unknown.
  Tensor tensor() const;                       // Throws DecodeError if the object has another format.
  bool holds(const Tensor& contiguous) const;  // Returns whether tensor() is exactly that view.
  // Returns the same elements, but writes to them affect no other reader.
  Tensor private_tensor() const;

 private:
  AnyObject object_;
  ObjectBytes bytes_;
  std::uint32_t fingerprint_;
};

// Returns a view of anything with DLPack or the buffer protocol, or nothing. Throws for an unsupported dtype.
std::optional<Tensor> view_as_tensor(nb::handle array, bool is_written = false);
// Returns a view of a NumPy array of which the elements, the shape and a dtype of Troupe are all there is to
// know, or nothing. The view does not own the memory.
std::optional<Tensor> view_plain_array(nb::handle object);
nb::object to_plain_array(nb::handle memory);  // Of an ObjectMemory that holds such a view.
// Returns the object that already holds exactly this tensor, or a new one.
AnyObject store_tensor(const Tensor& tensor);

// Returns a read-only NumPy array. For what NumPy cannot hold, it returns a PyTorch tensor, as a copy on the
// CPU.
nb::object to_array(const Tensor& tensor, nb::handle owner = {});
nb::object to_torch(const Tensor& tensor);

}  // namespace troupe::python
