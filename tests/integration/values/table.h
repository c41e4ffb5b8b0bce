// Values that must arrive equal. tests/package/refused_values.cpp has the types that must not compile.
#pragma once

#include <troupe/troupe.h>

#include <algorithm>
#include <bit>
#include <bitset>
#include <cmath>
#include <complex>
#include <filesystem>
#include <forward_list>
#include <limits>
#include <list>
#include <memory_resource>
#include <queue>

namespace values {

enum class Color : std::uint8_t { red, green };

struct Point {
  int x = 0, y = 0;
  bool operator==(const Point&) const = default;
};
struct Tree {
  std::string name;
  std::vector<Tree> children;
  bool operator==(const Tree&) const = default;
};
struct WithArrays {
  char name[4] = {};
  Point corners[2] = {};
  bool operator==(const WithArrays&) const = default;
};
struct Wide {
  int a, b, c, d, e, f, g, h, i, j, k, l, m, n;
  bool operator==(const Wide&) const = default;
};

// Trivially copyable, but its bytes are not its value: each load moves the text to a new place.
class Word {
 public:
  Word() = default;
  explicit Word(const std::string& text) : index_(add(text)) {}
  std::string text() const { return texts(nullptr, index_); }
  bool was_loaded() const { return was_loaded_; }
  template <class Archive>
  void save(Archive& archive) const {
    archive(text());
  }
  template <class Archive>
  void load(Archive& archive) {
    std::string text;
    archive(text);
    index_ = add(text);
    was_loaded_ = true;
  }

 private:
  static std::size_t add(const std::string& text) {
    std::size_t index = 0;
    texts(&text, index);
    return index;
  }
  static std::string texts(const std::string* added, std::size_t& index) {
    static std::mutex mutex;
    static std::vector<std::string> all;
    std::lock_guard lock(mutex);
    if (added != nullptr) {
      index = all.size();
      all.push_back(*added);
    }
    return all.at(index);
  }

  mutable std::size_t index_ = 0;
  bool was_loaded_ = false;
};
struct HoldsWord {
  int count = 0;
  std::optional<Word> word;
};

struct Versioned {
  int id = 0, quantity = 0;
  template <class Archive>
  void serialize(Archive& archive, std::uint32_t version) {
    archive(id);
    if (version == 3) archive(quantity);
  }
  bool operator==(const Versioned&) const = default;
};
struct VersionedSplit {
  int id = 0;
  template <class Archive>
  void save(Archive& archive, std::uint32_t /*version*/) const {
    archive(-id);
  }
  template <class Archive>
  void load(Archive& archive, std::uint32_t /*version*/) {
    archive(id);
    id = -id;
  }
  bool operator==(const VersionedSplit&) const = default;
};
struct VersionedFree {
  std::string text;
  bool operator==(const VersionedFree&) const = default;
};
template <class Archive>
void serialize(Archive& archive, VersionedFree& value, std::uint32_t /*version*/) {
  archive(value.text);
}
struct Minimal {
  int number = 0;
  template <class Archive>
  std::string save_minimal(const Archive& /*archive*/, std::uint32_t /*version*/) const {
    return std::to_string(number);
  }
  template <class Archive>
  void load_minimal(const Archive& /*archive*/, const std::string& text, std::uint32_t /*version*/) {
    number = std::stoi(text);
  }
  bool operator==(const Minimal&) const = default;
};
struct Flags {
  unsigned low : 3 = 0, high : 5 = 0;
  template <class Archive>
  void save(Archive& archive) const {
    archive(unsigned{low}, unsigned{high});
  }
  template <class Archive>
  void load(Archive& archive) {
    unsigned first = 0, second = 0;
    archive(first, second);
    low = first;
    high = second;
  }
  bool operator==(const Flags&) const = default;
};
union Bits {
  std::uint32_t whole = 0;
  char bytes[4];
  template <class Archive>
  void serialize(Archive& archive) {
    archive(whole);
  }
};
struct HoldsUnion {
  Bits bits;
};

class Base {
 public:
  long id = 0;
  bool operator==(const Base&) const = default;

 private:
  friend class cereal::access;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id);
  }
};
class Derived : public Base {
 public:
  int extra = 0;
  bool operator==(const Derived&) const = default;

 private:
  friend class cereal::access;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(cereal::base_class<Base>(this), extra);
  }
};
struct OnlyMethods : Base {
  long twice() const { return 2 * id; }
};
struct Numbers : std::vector<int> {
  using vector::vector;
};
struct FreeBase {
  int id = 0;
  bool operator==(const FreeBase&) const = default;
};
template <class Archive>
void serialize(Archive& archive, FreeBase& value) {
  archive(value.id);
}
struct FreeDerived : FreeBase {
  int extra = 0;
  bool operator==(const FreeDerived&) const = default;
};
template <class Archive>
void serialize(Archive& archive, FreeDerived& value) {
  archive(static_cast<FreeBase&>(value), value.extra);
}
template <class Self>
struct Mixin {
  template <class Archive>
  void serialize(Archive& archive) {
    archive(static_cast<Self*>(this)->number);
  }
};
struct Mixed : Mixin<Mixed> {
  int number = 0;
};

struct Shape {
  virtual ~Shape() = default;
  virtual int size() const { return 0; }
  template <class Archive>
  void serialize(Archive& /*archive*/) {}
};
struct Square : Shape {
  explicit Square(int length = 0) : side(length) {}
  int size() const override { return side; }
  template <class Archive>
  void serialize(Archive& archive) {
    archive(cereal::base_class<Shape>(this), side);
  }
  int side;
};

struct ByTens {
  bool operator()(int a, int b) const { return a / 10 < b / 10; }
};
struct SameTens {
  std::size_t operator()(int a) const { return a / 10; }
  bool operator()(int a, int b) const { return a / 10 == b / 10; }
};
struct Direction {
  bool ascending = false;
  bool operator()(int a, int b) const { return ascending ? a > b : a < b; }
};

struct Twins {
  std::shared_ptr<int> first, second;
};
struct Observed {
  std::weak_ptr<int> observer;
  std::shared_ptr<int> owner;
};
struct Aliased {
  std::shared_ptr<int> member;
  std::shared_ptr<Point> whole;
};

template <class T, class F>
T with(F change) {
  T value{};
  change(value);
  return value;
}

}  // namespace values

CEREAL_CLASS_VERSION(values::Versioned, 3)
CEREAL_REGISTER_TYPE(values::Square)

// ROW(name, (value), (condition on `v`, in which `sent` is a fresh value), "the value in Python")
// clang-format off
#define VALUE_TABLE(ROW) \
  ROW(Bytes, (std::vector<std::byte>{std::byte{0}, std::byte{255}}), (std::ranges::equal(v, sent)), "bytes([0, 255])") \
  ROW(InvalidText, (std::string("\xff")), (v == sent), "chr(0xDCFF)") \
  ROW(LargestInteger, (~std::uint64_t{0}), (v == sent), "2**64 - 1") \
  ROW(LongDouble, (0.1L), (v == sent), "refused('no equivalent of float128')") \
  ROW(Alternatives, (std::vector<std::variant<double, int, bool, std::string, Point>>{1.0, 1, true, "1", Point{1, 1}}), (v == sent), "[1.0, 1, True, '1', dict(x=1, y=1)]") \
  ROW(ListsAsKeys, (std::map<std::vector<int>, int>{{{1}, 2}}), (v == sent), "[([1], 2)]") \
  ROW(UniquePointer, (std::make_unique<int>(3)), (*v == *sent), "3") \
  ROW(Bool, (true), (v == sent), "True") \
  ROW(SmallestInteger, (std::numeric_limits<std::int64_t>::min()), (v == sent), "-2**63") \
  ROW(NotANumber, (std::nan("7")), (std::bit_cast<std::uint64_t>(v) == std::bit_cast<std::uint64_t>(sent)), "nan_with_payload(7)") \
  ROW(NegativeZero, (-0.0F), (v == 0 && std::signbit(v)), "-0.0") \
  ROW(UnnamedEnumerator, (static_cast<Color>(200)), (v == sent), "200") \
  ROW(TextWithZero, (std::string("a\0b", 3)), (v == sent), "'a' + chr(0) + 'b'") \
  ROW(WideText, (std::u32string(U"\U0001F600")), (v == sent), "chr(0x1F600)") \
  ROW(Path, (std::filesystem::path("/a//b/../c")), (v.native() == sent.native()), "'/a//b/../c'") \
  ROW(TimePoint, (std::chrono::sys_seconds(std::chrono::seconds(5))), (v == sent), "(5,)") \
  ROW(Complex, (std::vector<std::complex<float>>{{1, -2}}), (std::ranges::equal(v, sent)), "[1 - 2j]") \
  ROW(Bitset, (std::bitset<70>(5) << 64), (v == sent), "refused('std::bitset<70> has custom serialization')") \
  ROW(Bools, (std::vector<bool>{true, false, true}), (v == sent), "[True, False, True]") \
  ROW(Points, (std::vector<Point>{{1, 2}, {3, 4}}), (std::ranges::equal(v, sent)), "[dict(x=1, y=2), dict(x=3, y=4)]") \
  ROW(EmptyArray, (std::pair<std::array<int, 0>, int>({}, 4)), (v == sent), "([], 4)") \
  ROW(Lists, (std::list<std::forward_list<int>>{{3, 1, 2}, {}}), (v == sent), "[[3, 1, 2], []]") \
  ROW(NestedMaps, (std::map<int, std::unordered_map<int, std::deque<int>>>{{1, {{2, {3, 4}}}}}), (v == sent), "{1: {2: [3, 4]}}") \
  ROW(Descending, (std::set<int, std::greater<>>{1, 2, 3}), (v == sent), "{1, 2, 3}") \
  ROW(Multimap, (std::multimap<int, int>{{1, 1}, {1, 2}, {1, 3}, {2, 4}}), (v == sent), "[(1, 1), (1, 2), (1, 3), (2, 4)]") \
  ROW(Multiset, (std::multiset<int, ByTens>{11, 12, 13, 20}), (v == sent), "[11, 12, 13, 20]") \
  ROW(UnorderedMultiset, (std::unordered_multiset<int, SameTens, SameTens>{11, 12, 13}), (std::ranges::equal(v, sent)), "[13, 12, 11]") \
  ROW(QueueWithState, (std::priority_queue<int, std::vector<int>, Direction>(Direction{true}, {2, 3})), (with<decltype(sent)>([&](auto& q) { q = v; q.push(1); }).top() == 1), "(dict(ascending=True), [2, 3])") \
  ROW(Allocator, (std::pmr::vector<int>{1, 2}), (v == sent), "[1, 2]") \
  ROW(EmptyInOptional, (std::optional<std::optional<int>>(std::in_place)), (v && !*v), "refused('alternatives of int32 or nothing or nothing')") \
  ROW(EmptyOptional, (std::optional<int>()), (!v), "None") \
  ROW(RepeatedAlternative, (std::variant<int, int, std::monostate>(std::in_place_index<1>, 5)), (v == sent), "refused('alternatives of one of (int32, int32, ())')") \
  ROW(NestedTuple, (std::tuple<std::tuple<int>>(std::tuple(1))), (v == sent), "((1,),)") \
  ROW(Recursive, (Tree{"a", {{"b", {{"c", {}}}}}}), (v == sent), "dict(name='a', children=[dict(name='b', children=[dict(name='c', children=[])])])") \
  ROW(CArrays, (WithArrays{"abc", {{1, 2}, {3, 4}}}), (v == sent), "dict(name=[97, 98, 99, 0], corners=[dict(x=1, y=2), dict(x=3, y=4)])") \
  ROW(ManyFields, (Wide{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14}), (v == sent), "dict(zip('abcdefghijklmn', range(1, 15)))") \
  ROW(Words, (std::vector<Word>{Word("apple")}), (v[0].text() == "apple" && (is_moved || v[0].was_loaded())), "refused('values::Word has custom serialization')") \
  ROW(NestedWords, (std::vector<HoldsWord>{{1, Word("pear")}}), (v[0].word->text() == "pear" && (is_moved || v[0].word->was_loaded())), "refused('values::Word has custom serialization')") \
  ROW(VersionedMember, (std::vector<Versioned>{{1, 12}, {2, 13}}), (std::ranges::equal(v, sent)), "refused('values::Versioned has custom serialization')") \
  ROW(VersionedSaveAndLoad, (VersionedSplit{4}), (v == sent), "refused('values::VersionedSplit has custom serialization')") \
  ROW(VersionedFreeFunction, (VersionedFree{"text"}), (v == sent), "refused('values::VersionedFree has custom serialization')") \
  ROW(VersionedMinimal, (Minimal{6}), (v == sent), "refused('values::Minimal has custom serialization')") \
  ROW(BitFields, (Flags{5, 17}), (v == sent), "refused('values::Flags has custom serialization')") \
  ROW(Union, (HoldsUnion{{9}}), (v.bits.whole == 9), "refused('values::Bits has custom serialization')") \
  ROW(DerivedClass, (with<Derived>([](auto& d) { d.id = 1; d.extra = 2; })), (v == sent), "refused('values::Derived has custom serialization')") \
  ROW(DerivedWithoutData, (with<OnlyMethods>([](auto& d) { d.id = 4; })), (v.twice() == 8), "refused('values::OnlyMethods has custom serialization')") \
  ROW(DerivedFromVector, (Numbers{1, 2}), (v == sent), "[1, 2]") \
  ROW(DerivedWithFreeFunction, (FreeDerived{{1}, 2}), (v == sent), "refused('values::FreeDerived has custom serialization')") \
  ROW(RecurringBase, (Mixed{{}, 3}), (v.number == 3), "refused('values::Mixed has custom serialization')") \
  ROW(Polymorphic, (std::unique_ptr<Shape>(std::make_unique<Square>(3))), (v->size() == 3), "refused('values::Shape')") \
  ROW(SharedTwice, (with<Twins>([](auto& t) { t.first = t.second = std::make_shared<int>(1); })), (v.first == v.second && *v.first == 1), "refused('no equivalent of shared pointer')") \
  ROW(WeakAndOwner, (with<Observed>([](auto& o) { o.observer = o.owner = std::make_shared<int>(1); })), (v.observer.lock() == v.owner), "refused('no equivalent of shared pointer')") \
  ROW(AliasOfFirstMember, (with<Aliased>([](auto& a) { a.whole = std::make_shared<Point>(Point{1, 2}); a.member = {a.whole, &a.whole->x}; })), (*v.member == 1 && *v.whole == *sent.whole), "refused('no equivalent of shared pointer')")
// clang-format on

namespace values {

// `is_moved` tells that the value may not have been serialized.
#define DEFINE_ROW(name, value, condition, python)                     \
  struct name##Row {                                                   \
    static constexpr const char* kName = #name;                        \
    static auto make() { return value; }                               \
    template <class V>                                                 \
    static bool is_equal(const V& v, [[maybe_unused]] bool is_moved) { \
      [[maybe_unused]] auto sent = make();                             \
      return condition;                                                \
    }                                                                  \
  };
VALUE_TABLE(DEFINE_ROW)

template <class Row>
using TypeOf = decltype(Row::make());

}  // namespace values
