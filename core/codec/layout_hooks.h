// The calls that encode() and decode() make while a snapshot is saved or loaded (core/codec/layout.h). The
// common case is inline, because a snapshot may consist of millions of numbers.
//
// Owner: save_with_layout() or load_with_layout(). Thread: its caller's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "core/codec/shape.h"

namespace troupe::codec_internal {

class SharedObjects;

// Remembers a value for the shapes that were used last.
template <class Value>
class ShapeCache {
 public:
  struct Slot {
    Shape shape = nullptr;
    Value value{};
  };
  Slot& slot(Shape shape) {
    return slots_[(reinterpret_cast<std::uintptr_t>(shape) * 0x9e3779b97f4a7c15U) >> 56U];
  }

 private:
  Slot slots_[256];
};

// Notes a token for each encoded value (core/codec/layout_format.h).
class LayoutRecorder {
 public:
  // Takes the writer's size. Returns false inside another value, and then end() must not be called.
  bool begin(std::size_t size) {
    if (size != end_ && !begin_after_gap(size)) return false;
    end_ = kInsideValue;
    return true;
  }
  void end(Shape shape, std::size_t size) {
    end_ = size;
    auto& slot = tokens_.slot(shape);
    if (slot.shape == shape && next_ != limit_)
      *next_++ = slot.value;
    else
      add_token(shape);
  }
  // Also sees the structs inside custom serialization.
  void meet_struct(Shape shape) {
    if (structs_.slot(shape).shape != shape) add_struct(shape);
  }
  // The archives create it. All values of a snapshot use it, so that their pointers stay shared.
  std::shared_ptr<SharedObjects>& shared_objects() { return shared_objects_; }

 protected:
  static constexpr std::size_t kInsideValue = ~std::size_t{0};

  ~LayoutRecorder() = default;
  virtual bool begin_after_gap(std::size_t size) = 0;
  virtual void add_token(Shape shape) = 0;
  virtual void add_struct(Shape shape) = 0;

  std::size_t end_ = 0;  // The writer's size after the last value.
  char *next_ = nullptr, *limit_ = nullptr;
  ShapeCache<char> tokens_;
  ShapeCache<bool> structs_;
  std::shared_ptr<SharedObjects> shared_objects_;
};

// Compares each decoded value with the saved one. All methods throw DecodeError for a difference.
class LayoutChecker {
 public:
  // Takes the reader's position. Returns false inside another value, and then end() must not be called.
  bool begin(Shape shape, const std::byte* position) {
    if (position == position_ && matches_[static_cast<unsigned char>(*next_)] == shape)
      ++next_;
    else if (!compare(shape, position))
      return false;
    position_ = nullptr;
    return true;
  }
  void end(const std::byte* position) {
    position_ = position;
    if (reads_raw_bytes_) end_raw_value();
  }
  static constexpr char kIsNew = 1;           // The snapshot lacks this field.
  static constexpr char kFollowsDropped = 2;  // The snapshot has fields before it that this build lacks.
  // Returns null if the snapshot has the same fields. Otherwise, it returns these flags for each field of the
  // struct, and for its end.
  const char* new_fields(Shape shape) {
    auto& slot = new_fields_.slot(shape);
    return slot.shape == shape ? slot.value : find_new_fields(shape);
  }
  virtual void skip_dropped_fields(Shape shape, std::size_t before_field, InArchive& archive) = 0;
  // The objects of the shared pointers in all values so far, by number.
  std::unordered_map<std::uint32_t, std::shared_ptr<void>>& shared_objects() { return shared_objects_; }

 protected:
  static constexpr char kNoToken[] = "";

  ~LayoutChecker() = default;
  virtual bool compare(Shape shape, const std::byte* position) = 0;
  virtual void end_raw_value() = 0;
  virtual const char* find_new_fields(Shape shape) = 0;

  const std::byte* position_ = nullptr;  // The reader's position after the last value, or null inside one.
  const char* next_ = kNoToken;          // The next token.
  bool reads_raw_bytes_ = false;
  Shape matches_[256] = {};  // For each token, a shape that is known to match.
  ShapeCache<const char*> new_fields_;
  std::unordered_map<std::uint32_t, std::shared_ptr<void>> shared_objects_;
};

}  // namespace troupe::codec_internal
