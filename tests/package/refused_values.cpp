// Must not compile. Each namespace row_NAME has one mistake, and the comment above it is a pattern for the
// first error that it causes. refused_values_test.py compiles the file once for each value of PATH.
#include <troupe/troupe.h>

#include <any>
#include <functional>
#include <mutex>
#include <span>

#if PATH == 1
template <class T>
void take(const T& /*value*/) {}
#define SEND(...) \
  void send(__VA_ARGS__& value) { static_cast<void>(troupe::submit<&take<__VA_ARGS__>>(std::move(value))); }
#elif PATH == 2
#define SEND(...)                                                                      \
  void send(const __VA_ARGS__& value) { static_cast<void>(troupe::put(value).get()); } \
  void send(const std::vector<__VA_ARGS__>& values) { static_cast<void>(troupe::put(values)); }
#elif PATH == 3
template <class T>
struct Source {
  troupe::Generator<T> items();
};
template <class T>
inline constexpr auto troupe::actor<Source<T>> =
    troupe::describe<Source<T>>("Source").template methods<&Source<T>::items>();
#define SEND(...)                                                  \
  void send(troupe::Handle<Source<__VA_ARGS__>> source) {          \
    static_cast<void>(source.call<&Source<__VA_ARGS__>::items>()); \
  }
#elif PATH == 4
#define SEND(...)                                                           \
  void send(troupe::Writer& to, troupe::Reader& from, __VA_ARGS__& value) { \
    troupe::encode(to, value);                                              \
    troupe::decode(from, value);                                            \
  }
#endif

// clang-format off
#ifdef SEND
// inherited_serialization.*Type = row_inherits_member::T; Base = row_inherits_member::Base.*define
namespace row_inherits_member { struct Base { int a = 0; template <class A> void serialize(A& archive) { archive(a); } }; struct T : Base { int b = 0; }; SEND(T) }
// inherited_serialization.*row_inherits_private::T
namespace row_inherits_private { class Base { friend class cereal::access; long a = 0; char c = 0; template <class A> void serialize(A& archive) { archive(a, c); } }; struct T : Base { char in_padding = 0; }; SEND(T) }
// inherited_serialization.*row_inherits_split::T
namespace row_inherits_split { struct Base { int a = 0; template <class A> void save(A& archive, unsigned) const { archive(a); } template <class A> void load(A& archive, unsigned) { archive(a); } }; struct T final : Base { int b = 0; }; SEND(T) }
// inherited_serialization.*row_inherits_free::T
namespace row_inherits_free { struct Base { int a = 0; }; template <class A> void serialize(A& archive, Base& base) { archive(base.a); } struct T : Base { int b = 0; }; SEND(T) }
// inherited_serialization.*Type = row_inherits_twice::Middle
namespace row_inherits_twice { struct Middle : std::vector<int> { int b = 0; }; struct T : Middle {}; SEND(T) }
// inherited_serialization.*row_vector::T; Base = std::vector
namespace row_vector { struct T : std::vector<int> { std::string name; }; SEND(T) }
// inherited_serialization.*row_map::T
namespace row_map { template <class K> struct T : std::map<K, int> { int fallback = 0; }; SEND(T<int>) }
// inherited_serialization.*row_inside_custom::Inner
namespace row_inside_custom { struct Inner : std::deque<int> { int b = 0; }; struct T { Inner inner; template <class A> void serialize(A& archive) { archive(inner); } }; SEND(T) }
// with_base_class.*row_base::T.*make the base class a member
namespace row_base { struct Base { std::string a; }; struct T : Base { int b = 0; }; SEND(T) }
// without_serialization.*row_opaque::Secret.*define
namespace row_opaque { class Secret { std::string text_; }; struct T { int a = 0; std::map<int, Secret> secrets; }; SEND(T) }
// without_serialization.*std::any
namespace row_any { struct T { std::vector<std::any> anything; }; SEND(T) }
// without_serialization.*row_private_pointer::T
namespace row_private_pointer { class T { int* address_ = nullptr; }; SEND(T) }
// view.*basic_string_view.*std::string
namespace row_string_view { struct T { std::string_view text; }; SEND(T) }
// view.*std::span<row_span::Item>
namespace row_span { struct Item { int a; }; SEND(std::span<Item>) }
// view.*reference_wrapper<row_reference::Item>
namespace row_reference { struct Item { int a; }; SEND(std::optional<std::reference_wrapper<Item>>) }
// view.*iterator<row_iterator::Item
namespace row_iterator { struct Item { int a; }; SEND(std::vector<Item>::iterator) }
// pointer.*const char\*.*smart pointer
namespace row_c_string { struct T { int a = 0; const char* text = ""; }; SEND(T) }
// pointer.*row_pointers::Item\*
namespace row_pointers { struct Item { int a; }; SEND(std::array<Item*, 2>) }
// pointer.*row_function_pointer::T
namespace row_function_pointer { struct T { void (*f)(T) = nullptr; }; SEND(T) }
// callable.*std::function<void\(row_function::Item\)>.*Callback
namespace row_function { struct Item { int a; }; SEND(std::function<void(Item)>) }
// with_state.*Function = row_comparator::Order.*std::vector
namespace row_comparator { struct Order { bool up = false; bool operator()(int, int) const; }; SEND(std::set<int, Order>) }
// with_state.*Function = bool \(\*\)
namespace row_comparator_pointer { enum Key { a }; SEND(std::multimap<Key, int, bool (*)(Key, Key)>) }
// with_state.*Function = row_hasher::Hash
namespace row_hasher { struct Hash { int seed = 0; std::size_t operator()(int) const; }; SEND(std::unordered_map<int, int, Hash>) }
// with_state.*Function = row_equality::Equal
namespace row_equality { struct Equal { int tolerance = 0; bool operator()(int, int) const; }; SEND(std::unordered_set<int, std::hash<int>, Equal>) }
// with_state.*Function = row_deleter::Return
namespace row_deleter { struct Return { int pool = 0; void operator()(int*) const; }; SEND(std::unique_ptr<int, Return>) }
// of_unknown_size.*row_array_pointer::Item.*std::vector
namespace row_array_pointer { struct Item { int a; }; SEND(std::shared_ptr<Item[]>) }
// with_union.*row_union::T.*std::variant
namespace row_union { union T { int a; float b; }; SEND(T) }
// with_union.*row_anonymous_union::T
namespace row_anonymous_union { struct T { int kind; union { int a; float b; }; }; SEND(T) }
// with_bit_field.*row_bit_field::T.*save\(\) and load\(\)
namespace row_bit_field { struct T { unsigned a : 3; unsigned b : 5; }; SEND(T) }
// with_too_many_fields.*row_long_array::T.*std::array
namespace row_long_array { struct T { char text[600]; }; SEND(T) }
// with_const_member.*row_const::T
namespace row_const { struct T { const int id = 0; }; SEND(T) }
// without_default_constructor.*row_no_default::Item
namespace row_no_default { struct Item { explicit Item(int); int a; template <class A> void serialize(A& archive) { archive(a); } }; SEND(std::vector<Item>) }
// conflicting_serialization.*row_conflict::T
namespace row_conflict { struct T : std::vector<int> { int b = 0; template <class A> void serialize(A& archive) { archive(b); } }; SEND(T) }

#else  // Mistakes in the arguments.
template <class P>
struct Taker {
  void take(int, P);
  troupe::Generator<P> items();
};
template <class P>
inline constexpr auto troupe::actor<Taker<P>> = troupe::describe<Taker<P>>("Taker").template methods<&Taker<P>::take>();
template <class P>
void take(P);
#define CALL(P, ...) void send(troupe::Handle<Taker<P>> taker) { static_cast<void>(taker.call<&Taker<P>::take>(1, __VA_ARGS__)); }
struct Base { int a = 0; template <class A> void serialize(A& archive) { archive(a); } };

// argument.*Position = 2; Argument = double; Parameter = row_wrong_type::T.*does not convert
namespace row_wrong_type { struct T { int a; }; CALL(T, 1.5) }
// argument.*Position = 1; Argument = row_wrong_task::T; Parameter = int
namespace row_wrong_task { struct T {}; auto sent = troupe::submit<&take<int>>(T()); }
// reference_as_value.*ObjectRef<row_object::T>.*get\(\)
namespace row_object { struct T { int a; }; CALL(T, troupe::ObjectRef<T>()) }
// without_move.*row_copied::T.*std::move
namespace row_copied { struct T { std::unique_ptr<int> a; }; T kept; CALL(T, kept) }
// sliced.*Argument = row_sliced::T; Parameter = Base
namespace row_sliced { struct T : Base { int b = 0; }; CALL(Base, T()) }
// sliced.*shared_ptr<row_sliced_pointer::T>
namespace row_sliced_pointer { struct T : Base { int b = 0; }; CALL(std::shared_ptr<Base>, std::make_shared<T>()) }
// sliced.*row_sliced_optional::T
namespace row_sliced_optional { struct T : Base { int b = 0; }; CALL(std::optional<Base>, T()) }
// sliced.*row_sliced_item::T
namespace row_sliced_item { struct T : Base { int b = 0; }; troupe::Generator<Base> items() { T item; co_yield item; } }
// futures.*vector<troupe::Future<row_when_all::T>.*std::move
namespace row_when_all { struct T {}; void wait(std::vector<troupe::Future<T>>& futures) { static_cast<void>(troupe::when_all(futures)); } }
// futures.*Future<row_when_all_of_two::T>
namespace row_when_all_of_two { struct T {}; void wait(troupe::Future<T>& a, troupe::Future<int>& b) { static_cast<void>(troupe::when_all(a, std::move(b))); } }
// futures.*row_when_any::T
namespace row_when_any { struct T {}; void wait(std::vector<troupe::Future<T>>& futures) { static_cast<void>(troupe::when_any(futures)); } }
// submit.*a lambda cannot have captures
namespace row_lambda { void send(int a) { troupe::submit([a] { return a; }); } }
#endif
