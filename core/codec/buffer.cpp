#include "core/codec/buffer.h"

#include <algorithm>
#include <utility>

namespace troupe {

Writer::Writer() = default;
Writer::Writer(Writer&& other) noexcept { *this = std::move(other); }
Writer::~Writer() { delete[] data_; }

Writer& Writer::operator=(Writer&& other) noexcept {
  delete[] std::exchange(data_, std::exchange(other.data_, nullptr));
  size_ = std::exchange(other.size_, 0);
  capacity_ = std::exchange(other.capacity_, 0);
  attachments_ = std::move(other.attachments_);
  sharing_ = other.sharing_;
  surveys_ = other.surveys_;
  met_shared_ = other.met_shared_;
  met_unordered_ = other.met_unordered_;
  return *this;
}

std::size_t Writer::attach(Ref<Attachment> what) {
  if (!attachments_) attachments_ = std::make_unique<Attachments>();
  attachments_->push_back(std::move(what));
  return attachments_->size() - 1;
}

std::unique_ptr<Attachments> Writer::take_attachments() {
  return std::unique_ptr<Attachments>(attachments_.release());
}

void Writer::drop_attachments() { attachments_.reset(); }

bool Writer::grow(std::size_t size) {
  if (surveys_) return false;
  std::size_t wanted = std::max({size_ + size, capacity_ * 2, std::size_t{256}});
  auto bigger = std::make_unique_for_overwrite<std::byte[]>(wanted);
  if (size_ != 0) std::memcpy(bigger.get(), data_, size_);
  delete[] std::exchange(data_, bigger.release());
  capacity_ = wanted;
  return true;
}

Attachment& Reader::attachment(std::size_t index, Attachment::Kind kind) const {
  if (attachments_ == nullptr || index >= attachments_->size() || (*attachments_)[index]->kind() != kind)
    no_attachment();
  return *(*attachments_)[index];
}

void Reader::fail() { throw DecodeError("a message is shorter than its type requires"); }

void Reader::no_attachment() {
  throw DecodeError("a message refers to an object that is not attached to it");
}

}  // namespace troupe
