// Finds the object references in values, and records where objects came from, so that lost ones can be
// recomputed. docs/design/objects.md explains lineage.
//
// Thread-safe. Recomputation runs on lanes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <type_traits>

#include "core/codec/archive.h"
#include "runtime/objects/object_handle.h"
#include "troupe/future.h"

namespace troupe {

class Tensor;
template <class T>
class Handle;

namespace detail {

template <class T>
inline constexpr bool never_holds_objects =
    std::is_void_v<T> || std::is_arithmetic_v<T> || std::is_enum_v<T> || std::is_same_v<T, Tensor>;
template <class T>
inline constexpr bool never_holds_objects<Handle<T>> = true;

// It is true if the type has custom serialization, or is nested too deeply to tell.
template <class T, int Depth = 0>
constexpr bool may_hold_objects() {
  if constexpr (never_holds_objects<std::remove_cvref_t<T>>) {
    return false;
  } else if constexpr (Depth > 5 || codec_internal::Encoding<T>::kForm == codec_internal::Form::custom) {
    return true;
  } else {
    return []<class... Part>(codec_internal::TypeList<Part...>) {
      return (may_hold_objects<Part, Depth + 1>() || ...);
    }(typename codec_internal::Encoding<T>::Parts());
  }
}

// For each object that a value refers to through slices, the total size of those slices.
using SliceBytes = std::map<const ObjectHandle*, std::uint64_t>;

// Collects the objects of the references that this thread encodes while the collector exists.
class ObjectCollector {
 public:
  ObjectCollector();
  ~ObjectCollector();
  ObjectCollector(const ObjectCollector&) = delete;
  static void note(const Ref<ObjectHandle>& object);
  static void note_slice(const ObjectHandle& object, std::uint64_t bytes);

  ObjectList objects;
  SliceBytes slice_bytes;

 private:
  ObjectCollector* outer_;
};

struct ResultObjects {
  ObjectList objects;
  bool has_several_parts = false;  // It has several objects, or slices of one.
  // Of the encoded result, if it has several parts. They tell whether a repeated call has rearranged it.
  std::uint64_t checksum = 0, checksum_in_any_order = 0;
};

// These throw what encoding the result throws.
ResultObjects objects_in_encoded(const std::function<void(Writer&)>& encode);
template <class T>
ResultObjects objects_in(const T& result) {
  return objects_in_encoded([&](Writer& to) { codec_internal::write(to, result); });
}

// Returns the object that has been recomputed in place of this one, or this one.
Ref<ObjectHandle> current_object(const Ref<ObjectHandle>& object);

// Describes a call whose results may be recomputed. It is created before the call is sent.
struct LineageRequest {
  // Decodes the arguments, makes the call again, and gives the objects in its result.
  std::function<Future<ResultObjects>(Reader& arguments)> repeat;
  int times = 0;
  bool is_eager = false;  // Lost results are recomputed as soon as any other object is.
  std::uint64_t first_serial = ObjectHandle::next_serial();  // Older objects are not the call's own results.
};

struct EncodedArguments {
  template <class Encode>
  explicit EncodedArguments(Encode encode) {
    ObjectCollector collector;
    encode(bytes);
    objects = std::move(collector.objects);
  }
  Writer bytes;
  ObjectList objects;
};

// Does nothing but log a warning if the lineage would exceed its limits.
void record_lineage(LineageRequest request, const EncodedArguments& arguments, const ResultObjects& results);

}  // namespace detail
}  // namespace troupe
