// Objects: immutable values in the shared memory of a node, read there without copying, and passed by
// reference.
//
//   troupe::ObjectRef<Tensor> ref = troupe::put(tensor);      // one copy, into shared memory
//   actor.call<&Trainer::step>(ref);                          // passes the reference
//   troupe::Object<Tensor> batch = ref.get();                 // no copy on the object's node
//   batch->view<float, 2>()(0, 0);
//
// An object lives as long as a reference to it does, in any process of the cluster, also inside of arguments
// and results on their way; its memory goes when the last one and the last Object are gone. It does not live
// on its creator: that may end before. When memory is short, objects that nobody reads are written to disk
// and come back when they are read; a put waits until there is room.
//
// What get() gives for the types that lie in memory as they are used: a Tensor, a std::span<const U> for a
// std::vector<U> of numbers or other trivial types without pointers and custom serialization, a
// std::string_view for a std::string. Other types are decoded, once for each get().
//
// Any thread. Errors: ObjectLost (no copy is left), ObjectStoreFull (neither memory nor disk has room),
// DeadlineExceeded, Unavailable (no object store on this machine).
#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/codec/flat.h"
#include "core/codec/structure.h"
#include "core/tensor/tensor.h"
#include "runtime/objects/object_handle.h"
#include "troupe/detail/conversions.h"
#include "troupe/detail/object_origin.h"
#include "troupe/errors.h"
#include "troupe/future.h"
#include "troupe/task.h"

namespace troupe {

// The default timeout of put and get, which never expires: spilling, copying and recomputing can take any
// time, and they fail by themselves if they cannot finish.
inline constexpr std::chrono::milliseconds kObjectPatience = std::chrono::years(100);

template <class T>
class Object;
template <class T>
class ObjectRef;

namespace detail {

template <class U>
inline constexpr bool lies_flat = !std::is_same_v<U, bool> && codec_internal::is_flat<U>();

ObjectSpace object_space(std::uint64_t size, std::chrono::milliseconds patience);
void check_storable(const Writer& encoded);  // throws InvalidArgument
Error not_decodable(const std::exception& why);

// How a value lies in an object, and what a reader gets. The general case: encoded.
template <class T>
struct ObjectFormat {
  using View = T;
  static ObjectSpace write(const T& value, std::uint64_t& size, std::chrono::milliseconds patience) {
    Writer encoded;
    with_public_errors([&] { codec_internal::write(encoded, value); });
    check_storable(encoded);
    size = encoded.size();
    auto space = object_space(size, patience);
    space.write(0, encoded.bytes());
    return space;
  }
  static std::shared_ptr<const View> open(const ObjectBytes& from) {
    static_assert(codec_internal::can_create<T>());
    auto value = std::make_shared<T>();
    Reader reader(from.bytes);
    codec_internal::read(reader, *value);
    return value;
  }
};

template <class U>
  requires lies_flat<U>
struct ObjectFormat<std::vector<U>> {
  using View = std::span<const U>;
  static ObjectSpace write(std::span<const U> value, std::uint64_t& size,
                           std::chrono::milliseconds patience) {
    size = value.size_bytes();
    auto space = object_space(size, patience);
    space.write(0, std::as_bytes(value));
    return space;
  }
  static std::shared_ptr<const View> open(const ObjectBytes& from) {
    return std::make_shared<const View>(reinterpret_cast<const U*>(from.bytes.data()),
                                        from.bytes.size() / sizeof(U));
  }
};

template <>
struct ObjectFormat<std::string> {
  using View = std::string_view;
  static ObjectSpace write(std::string_view value, std::uint64_t& size, std::chrono::milliseconds patience);
  static std::shared_ptr<const View> open(const ObjectBytes& from);
};

// The elements, packed, then their description.
template <>
struct ObjectFormat<Tensor> {
  using View = Tensor;
  static ObjectSpace write(const Tensor& value, std::uint64_t& size, std::chrono::milliseconds patience);
  static std::shared_ptr<const View> open(const ObjectBytes& from);
};

Future<ObjectBytes> open_object(const Ref<ObjectHandle>& object, std::chrono::milliseconds patience);
ObjectBytes open_object_now(const Ref<ObjectHandle>& object, std::chrono::milliseconds patience);
[[noreturn]] void no_object();

template <class View>
concept Iterable = requires(const View& view) { view.begin() != view.end(); };

}  // namespace detail

// What was read: a view into shared memory, which stays as long as a copy of this does.
template <class T>
class Object {
 public:
  using View = typename detail::ObjectFormat<T>::View;

  Object() = default;
  explicit Object(ObjectBytes bytes) try : bytes_(bytes), view_(detail::ObjectFormat<T>::open(bytes)) {
  } catch (const DecodeError& e) {
    throw_failure(detail::not_decodable(e));
  }

  const View& operator*() const& { return *view_; }
  // Of a temporary decoded container a value that outlives it, so that a loop over *ref.get() reads no freed
  // memory. Of numbers or a text a bare view: loop over ref.get() itself, which keeps shared memory in its
  // place.
  View operator*() &&
    requires detail::Iterable<View> && std::is_move_constructible_v<View>
  {
    if constexpr (std::is_same_v<View, T>) {
      auto own = view_.use_count() == 1 ? std::move(view_) : detail::ObjectFormat<T>::open(bytes_);
      return std::move(const_cast<T&>(*own));
    } else {
      return *view_;
    }
  }
  auto begin() const
    requires detail::Iterable<View>
  {
    return view_->begin();
  }
  auto end() const
    requires detail::Iterable<View>
  {
    return view_->end();
  }
  const View* operator->() const { return view_.get(); }
  explicit operator bool() const { return view_ != nullptr; }
  // Keeps the memory readable.
  const std::shared_ptr<const void>& owner() const { return bytes_.owner; }

 private:
  ObjectBytes bytes_;
  std::shared_ptr<const View> view_;
};

// A reference to an object. Copyable, an argument and a result of calls, alone or inside of other types; not
// of durable actors.
template <class T>
class ObjectRef {
 public:
  ObjectRef() = default;  // of nothing
  explicit ObjectRef(Ref<ObjectHandle> object) : object_(std::move(object)) {}

  explicit operator bool() const { return static_cast<bool>(object_); }
  // Of what it refers to now: an object that was lost and made again (CallOptions::recompute) is another one.
  ObjectId id() const { return object_ ? handle()->id() : ObjectId{}; }
  std::uint64_t size() const { return object_ ? handle()->size() : 0; }  // bytes
  bool operator==(const ObjectRef& other) const { return id() == other.id(); }

  // Waits until the object can be read.
  Object<T> get(std::chrono::milliseconds patience = kObjectPatience) const {
    return Object<T>(open_now(patience));
  }
  Future<Object<T>> future(std::chrono::milliseconds patience = kObjectPatience) const {
    return detail::open_object(checked(), patience).then([](ObjectBytes bytes) {
      return Object<T>(std::move(bytes));
    });
  }
  // True when it could be read at once now, or within that time.
  bool wait_for(std::chrono::milliseconds limit) const {
    try {
      open_now(limit);
      return true;
    } catch (const DeadlineExceeded&) {
      return false;
    }
  }
  // Inside Task, Generator: suspends the coroutine, not the thread.
  auto operator co_await() const { return detail::FutureAwaiter<Object<T>>(future().release()); }

  using Referent = T;  // for Structure
  static std::string structure() { return "reference to " + Structure::of<T>(); }
  static constexpr codec_internal::Meaning object_meaning() {
    using codec_internal::Meaning;
    return std::is_same_v<typename Object<T>::View, T> ? Meaning::encoded_object : Meaning::plain_object;
  }
  template <class Archive>
  void save(Archive& archive) const {
    std::uint32_t place = 0;  // among the message's attachments, from 1; 0: none
    if (object_) {
      Ref<ObjectHandle> object = handle();
      detail::ObjectCollector::note(object);
      place = static_cast<std::uint32_t>(archive.writer().attach(Ref<Attachment>::adopt(object.leave())) + 1);
    }
    archive(place);
  }
  template <class Archive>
  void load(Archive& archive) {
    std::uint32_t place = 0;
    archive(place);
    object_ = nullptr;
    if (place != 0)
      object_ = Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(&archive.reader().attachment(place - 1)));
  }

  Ref<ObjectHandle> handle() const {
    return object_ ? detail::current_object(object_) : nullptr;
  }  // For the runtime.

 private:
  ObjectBytes open_now(std::chrono::milliseconds patience) const {
    return detail::open_object_now(checked(), patience);
  }
  const Ref<ObjectHandle>& checked() const {
    if (!object_) detail::no_object();
    return object_;
  }

  Ref<ObjectHandle> object_;
};

// Puts a copy of the value into shared memory. Waits for room, for `patience` at most.
template <class T>
ObjectRef<T> put(const T& value, std::chrono::milliseconds patience = kObjectPatience) {
  std::uint64_t size = 0;
  auto space = detail::ObjectFormat<T>::write(value, size, patience);
  return ObjectRef<T>(space.seal(size));
}
template <class U>
ObjectRef<std::vector<std::remove_const_t<U>>> put(std::span<U> values,
                                                   std::chrono::milliseconds patience = kObjectPatience) {
  using Vector = std::vector<std::remove_const_t<U>>;
  if constexpr (detail::lies_flat<std::remove_const_t<U>>) {
    std::uint64_t size = 0;
    auto space = detail::ObjectFormat<Vector>::write(values, size, patience);
    return ObjectRef<Vector>(space.seal(size));
  } else {
    return troupe::put(Vector(values.begin(), values.end()), patience);
  }
}

}  // namespace troupe
