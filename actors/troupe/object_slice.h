// Slices: many vectors that are stored as one object and read separately, such as the blocks of a shuffle.
//
//   std::vector<troupe::ObjectSlice<Row>> slices = troupe::put_slices(buckets);  // One for each bucket.
//   std::vector<Row> rows = slices[3].get();                                     // Transfers only that bucket.
//   std::vector<Row> all = troupe::read_slices(slices_of_many_tasks);            // Concatenates them.
//
// A slice is passed and recomputed like an ObjectRef, and keeps the whole object alive. Unlike an ObjectRef,
// it costs the stores no bookkeeping of its own, and reading it copies the elements.
//
// Any thread. The errors are those of troupe/object.h.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "troupe/object.h"

namespace troupe {
namespace detail {

// In the object, each slice follows its tag. The tag is a hash of its index and the sizes of all slices, and
// reveals a recomputed object that is divided differently.
struct Slice {
  std::uint32_t attach_to(Writer& message) const;  // Returns its position among the attachments, from 1.
  // Throws DecodeError unless the slice lies within that attachment and consists of whole elements.
  void take_object(const Reader& message, std::uint32_t position, std::size_t element_size);

  Ref<ObjectHandle> object;
  std::uint64_t offset = 0, size = 0, tag = 0;  // The offset is the tag's, and the size excludes it.
};

std::vector<Slice> store_slices(const std::vector<std::span<const std::byte>>& parts,
                                std::chrono::milliseconds patience);
// `to` has the total size of the slices.
void copy_slices(const std::vector<Slice>& slices, std::span<std::byte> to,
                 std::chrono::milliseconds patience);

}  // namespace detail

template <class T>
class ObjectSlice;

// Returns the elements of all slices, in order. It needs far fewer requests than a get() for each.
template <class T>
std::vector<T> read_slices(const std::vector<ObjectSlice<T>>& slices,
                           std::chrono::milliseconds patience = kObjectPatience);

template <class T>
class ObjectSlice {
  static_assert(detail::lies_flat<T>,
                "the elements of a slice must be trivially copyable, without pointers or custom "
                "serialization, and not bool; use troupe::put for other types");

 public:
  ObjectSlice() = default;  // It has no elements.
  explicit ObjectSlice(detail::Slice slice) : slice_(std::move(slice)) {}

  std::size_t size() const { return slice_.size / sizeof(T); }  // The number of elements.
  std::vector<T> get(std::chrono::milliseconds patience = kObjectPatience) const {
    return troupe::read_slices<T>({*this}, patience);
  }

  using Referent = std::vector<T>;  // For Structure.
  static std::string structure() { return "slice of " + Structure::of<Referent>(); }
  template <class Archive>
  void save(Archive& archive) const {
    std::uint32_t position = slice_.attach_to(archive.writer());
    archive(position, slice_.offset, slice_.size, slice_.tag);
  }
  template <class Archive>
  void load(Archive& archive) {
    std::uint32_t position = 0;
    archive(position, slice_.offset, slice_.size, slice_.tag);
    slice_.take_object(archive.reader(), position, sizeof(T));
  }

 private:
  friend std::vector<T> read_slices<T>(const std::vector<ObjectSlice>&, std::chrono::milliseconds);

  detail::Slice slice_;
};

// Copies all parts into one object, and returns a slice for each. It waits for room as put() does.
template <class T>
std::vector<ObjectSlice<T>> put_slices(const std::vector<std::vector<T>>& parts,
                                       std::chrono::milliseconds patience = kObjectPatience) {
  std::vector<std::span<const std::byte>> bytes;
  bytes.reserve(parts.size());
  for (const std::vector<T>& part : parts) bytes.push_back(std::as_bytes(std::span(part)));
  std::vector<detail::Slice> slices = detail::store_slices(bytes, patience);
  return std::vector<ObjectSlice<T>>(slices.begin(), slices.end());
}

template <class T>
std::vector<T> read_slices(const std::vector<ObjectSlice<T>>& slices, std::chrono::milliseconds patience) {
  std::vector<detail::Slice> untyped;
  untyped.reserve(slices.size());
  std::size_t count = 0;
  for (const ObjectSlice<T>& slice : slices) {
    untyped.push_back(slice.slice_);
    count += slice.size();
  }
  std::vector<T> elements(count);
  detail::copy_slices(untyped, std::as_writable_bytes(std::span(elements)), patience);
  return elements;
}

}  // namespace troupe
