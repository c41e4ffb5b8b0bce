// How the remembered answers and the object's state lie in a snapshot. Pure; any thread.
#pragma once

#include "runtime/durable/core.h"

namespace troupe {

class ImageWriter {
 public:
  void number(std::uint64_t value);
  void bytes(std::span<const std::byte> value);
  void answer(const Remembered& value);
  void text(std::string_view value) { bytes(std::as_bytes(std::span(value))); }
  void append(std::span<const std::byte> raw) { out_.insert(out_.end(), raw.begin(), raw.end()); }
  void reserve(std::size_t more) { out_.reserve(out_.size() + more); }
  Bytes take() { return std::move(out_); }

 private:
  Bytes out_;
};

// Never reads past the end; what is short makes it not good, and what it then gives is empty.
class ImageReader {
 public:
  explicit ImageReader(std::span<const std::byte> from) : from_(from) {}
  bool good() const { return good_; }
  std::uint64_t number();
  std::span<const std::byte> bytes();
  std::string_view text();
  std::span<const std::byte> rest() const { return from_; }
  RememberedPtr answer();  // never null

 private:
  std::span<const std::byte> from_;
  bool good_ = true;
};

}  // namespace troupe
