// Replaces std::unique_ptr for members in the headers that every program includes, where each instantiation
// adds 10 ms of compile time. It is constructed from a unique_ptr. Thread: its owner's.
#pragma once

#include <cstddef>
#include <memory>

namespace troupe::detail {

template <class T>
class Owned {
 public:
  Owned() = default;
  Owned(std::nullptr_t) {}
  template <class D>
  Owned(std::unique_ptr<T, D> from) : value_(from.release()) {
    static_assert(std::is_same_v<D, std::default_delete<T>>);
  }
  Owned(Owned&& other) noexcept : value_(other.release()) {}
  Owned& operator=(Owned&& other) noexcept {
    reset(other.release());
    return *this;
  }
  ~Owned() { reset(); }

  explicit operator bool() const { return value_ != nullptr; }
  bool operator==(std::nullptr_t) const { return value_ == nullptr; }
  T* get() const { return value_; }
  T* operator->() const { return value_; }
  T& operator*() const { return *value_; }

  T* release() {
    T* out = value_;
    value_ = nullptr;
    return out;
  }
  void reset(T* value = nullptr) {
    T* old = value_;
    value_ = value;
    std::default_delete<T>()(old);
  }

 private:
  T* value_ = nullptr;
};

}  // namespace troupe::detail
