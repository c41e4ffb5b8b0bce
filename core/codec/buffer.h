// Byte buffers of the codec. A Writer appends to memory that it keeps between uses; a Reader walks over bytes
// that somebody else owns. A Reader never reads past its end: it throws DecodeError, which ends the one
// message only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <stdexcept>

#include "core/base/owned.h"
#include "core/codec/attachment.h"

namespace troupe {

namespace codec_internal {
class LayoutChecker;
class LayoutRecorder;
}  // namespace codec_internal

class DecodeError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

class Writer {
 public:
  Writer();
  Writer(Writer&& other) noexcept;
  Writer& operator=(Writer&& other) noexcept;
  ~Writer();

  void append(const void* data, std::size_t size) {
    if (size > capacity_ - size_ && !grow(size)) return;
    if (size != 0) std::memcpy(data_ + size_, data, size);
    size_ += size;
  }
  template <class B = const std::byte>  // compiled where it is used
  std::span<B> bytes() const {
    return {data_, size_};
  }
  std::size_t size() const { return size_; }
  void clear() {
    size_ = 0;
    met_unordered_ = false;
    if (attachments_) drop_attachments();
  }
  // Gives big memory back, so that one large message does not stay paid for.
  void trim(std::size_t keep = 64 << 10) {
    if (capacity_ > keep) *this = Writer();
    clear();
  }

  // What the message refers to besides its bytes; returns its place among them. Who sends the message sends
  // them along; who only keeps the bytes must refuse messages with attachments.
  std::size_t attach(Ref<Attachment> what);
  bool has_attachments() const { return attachments_ != nullptr; }
  std::unique_ptr<Attachments> take_attachments();
  const Attachments* attachments() const { return attachments_.get(); }

  // A writer that keeps nothing and only finds out whether a value refers to memory that others may share.
  static Writer survey() {
    Writer writer;
    writer.surveys_ = true;
    return writer;
  }
  bool surveys() const { return surveys_; }
  void note_shared() { met_shared_ = true; }
  bool met_shared() const { return met_shared_; }

  // Whether an unordered container was written since clear(). Equal values can then have different bytes.
  void note_unordered() { met_unordered_ = true; }
  bool met_unordered() const { return met_unordered_; }

  // The reader shares memory with the writer: bulk may be attached instead of written.
  void set_sharing(bool sharing) { sharing_ = sharing; }
  bool sharing() const { return sharing_; }

  // Set during save_with_layout(). It stays with this object when the bytes are moved.
  codec_internal::LayoutRecorder* recorder() const { return recorder_; }
  void set_recorder(codec_internal::LayoutRecorder* recorder) { recorder_ = recorder; }

 private:
  void drop_attachments();
  bool grow(std::size_t size);  // false: nothing is to be written

  std::byte* data_ = nullptr;  // owned
  std::size_t size_ = 0, capacity_ = 0;
  detail::Owned<Attachments> attachments_;
  codec_internal::LayoutRecorder* recorder_ = nullptr;
  bool sharing_ = false;
  bool surveys_ = false, met_shared_ = false, met_unordered_ = false;
};

class Reader {
 public:
  explicit Reader(std::span<const std::byte> bytes, const Attachments* attachments = nullptr)
      : at_(bytes.data()), end_(bytes.data() + bytes.size()), attachments_(attachments) {}
  void read(void* to, std::size_t size) {
    if (size > remaining()) fail();
    if (size != 0) std::memcpy(to, at_, size);
    at_ += size;
  }
  void skip(std::size_t size) {
    if (size > remaining()) fail();
    at_ += size;
  }
  std::size_t remaining() const { return static_cast<std::size_t>(end_ - at_); }
  // Takes the last `size` bytes off the message.
  void read_back(void* to, std::size_t size) {
    if (size > remaining()) fail();
    end_ -= size;
    if (size != 0) std::memcpy(to, end_, size);
  }
  // What the message has attached at that place; throws DecodeError when there is nothing of that kind.
  Attachment& attachment(std::size_t index, Attachment::Kind kind = Attachment::Kind::object) const;
  const Attachments* attachments() const { return attachments_; }

  const std::byte* position() const { return at_; }
  // Set during load_with_layout(). It stays with this object, so a copy reads unchecked.
  codec_internal::LayoutChecker* checker() const { return checker_.pointer; }
  void set_checker(codec_internal::LayoutChecker* checker) { checker_.pointer = checker; }

 private:
  struct Uncopied {
    Uncopied() = default;
    Uncopied(const Uncopied&) noexcept {}
    Uncopied& operator=(const Uncopied&) noexcept { return *this; }
    codec_internal::LayoutChecker* pointer = nullptr;
  };

  [[noreturn]] static void fail();
  [[noreturn]] static void no_attachment();

  const std::byte* at_;
  const std::byte* end_;
  const Attachments* attachments_;
  Uncopied checker_;
};

}  // namespace troupe
