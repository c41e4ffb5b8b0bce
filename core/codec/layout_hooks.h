// The calls that encode() and decode() make while a snapshot is saved or loaded (core/codec/layout.h). The
// common case is inline, because a snapshot may consist of millions of numbers.
//
// Owner: save_with_layout() or load_with_layout(). Thread: its caller's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <typeinfo>

#include "core/codec/shape.h"

namespace troupe::codec_internal {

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
  // Sees each object of a shared pointer, once for each value that contains it.
  virtual void meet_shared(const std::shared_ptr<const void>& object, const std::type_info& type) = 0;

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
  // Returns null if the snapshot has all fields of the struct, or else a flag for each field that it lacks.
  const char* new_fields(Shape shape) {
    auto& slot = new_fields_.slot(shape);
    return slot.shape == shape ? slot.value : find_new_fields(shape);
  }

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
};

}  // namespace troupe::codec_internal
