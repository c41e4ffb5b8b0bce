// Values that must arrive equal. tests/package/refused_values.cpp has the types that must not compile.
#pragma once

#include <troupe/troupe.h>

#include <algorithm>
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

// ROW(name, (value), (condition on `v`, in which `sent` is a fresh value))
// clang-format off
#define VALUE_TABLE(ROW) \
  ROW(Bool, (true), (v == sent)) \
  ROW(SmallestInteger, (std::numeric_limits<std::int64_t>::min()), (v == sent)) \
  ROW(NotANumber, (std::nan("7")), (std::bit_cast<std::uint64_t>(v) == std::bit_cast<std::uint64_t>(sent))) \
  ROW(NegativeZero, (-0.0F), (v == 0 && std::signbit(v))) \
  ROW(UnnamedEnumerator, (static_cast<Color>(200)), (v == sent)) \
  ROW(TextWithZero, (std::string("a\0b", 3)), (v == sent)) \
  ROW(WideText, (std::u32string(U"\U0001F600")), (v == sent)) \
  ROW(Path, (std::filesystem::path("/a//b/../c")), (v.native() == sent.native())) \
  ROW(TimePoint, (std::chrono::sys_seconds(std::chrono::seconds(5))), (v == sent)) \
  ROW(Complex, (std::vector<std::complex<float>>{{1, -2}}), (std::ranges::equal(v, sent))) \
  ROW(Bitset, (std::bitset<70>(5) << 64), (v == sent)) \
  ROW(Bools, (std::vector<bool>{true, false, true}), (v == sent)) \
  ROW(Points, (std::vector<Point>{{1, 2}, {3, 4}}), (std::ranges::equal(v, sent))) \
  ROW(EmptyArray, (std::pair<std::array<int, 0>, int>({}, 4)), (v == sent)) \
  ROW(Lists, (std::list<std::forward_list<int>>{{3, 1, 2}, {}}), (v == sent)) \
  ROW(NestedMaps, (std::map<int, std::unordered_map<int, std::deque<int>>>{{1, {{2, {3, 4}}}}}), (v == sent)) \
  ROW(Descending, (std::set<int, std::greater<>>{1, 2, 3}), (v == sent)) \
  ROW(Multimap, (std::multimap<int, int>{{1, 1}, {1, 2}, {1, 3}, {2, 4}}), (v == sent)) \
  ROW(Multiset, (std::multiset<int, ByTens>{11, 12, 13, 20}), (v == sent)) \
  ROW(UnorderedMultiset, (std::unordered_multiset<int, SameTens, SameTens>{11, 12, 13}), (std::ranges::equal(v, sent))) \
  ROW(QueueWithState, (std::priority_queue<int, std::vector<int>, Direction>(Direction{true}, {2, 3})), (with<decltype(sent)>([&](auto& q) { q = v; q.push(1); }).top() == 1)) \
  ROW(Allocator, (std::pmr::vector<int>{1, 2}), (v == sent)) \
  ROW(EmptyInOptional, (std::optional<std::optional<int>>(std::in_place)), (v && !*v)) \
  ROW(EmptyOptional, (std::optional<int>()), (!v)) \
  ROW(RepeatedAlternative, (std::variant<int, int, std::monostate>(std::in_place_index<1>, 5)), (v == sent)) \
  ROW(NestedTuple, (std::tuple<std::tuple<int>>(std::tuple(1))), (v == sent)) \
  ROW(Recursive, (Tree{"a", {{"b", {{"c", {}}}}}}), (v == sent)) \
  ROW(CArrays, (WithArrays{"abc", {{1, 2}, {3, 4}}}), (v == sent)) \
  ROW(ManyFields, (Wide{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14}), (v == sent)) \
  ROW(Words, (std::vector<Word>{Word("apple")}), (v[0].text() == "apple" && (is_moved || v[0].was_loaded()))) \
  ROW(NestedWords, (std::vector<HoldsWord>{{1, Word("pear")}}), (v[0].word->text() == "pear" && (is_moved || v[0].word->was_loaded()))) \
  ROW(VersionedMember, (std::vector<Versioned>{{1, 12}, {2, 13}}), (std::ranges::equal(v, sent))) \
  ROW(VersionedSaveAndLoad, (VersionedSplit{4}), (v == sent)) \
  ROW(VersionedFreeFunction, (VersionedFree{"text"}), (v == sent)) \
  ROW(VersionedMinimal, (Minimal{6}), (v == sent)) \
  ROW(BitFields, (Flags{5, 17}), (v == sent)) \
  ROW(Union, (HoldsUnion{{9}}), (v.bits.whole == 9)) \
  ROW(DerivedClass, (with<Derived>([](auto& d) { d.id = 1; d.extra = 2; })), (v == sent)) \
  ROW(DerivedWithoutData, (with<OnlyMethods>([](auto& d) { d.id = 4; })), (v.twice() == 8)) \
  ROW(DerivedFromVector, (Numbers{1, 2}), (v == sent)) \
  ROW(DerivedWithFreeFunction, (FreeDerived{{1}, 2}), (v == sent)) \
  ROW(RecurringBase, (Mixed{{}, 3}), (v.number == 3)) \
  ROW(Polymorphic, (std::unique_ptr<Shape>(std::make_unique<Square>(3))), (v->size() == 3)) \
  ROW(SharedTwice, (with<Twins>([](auto& t) { t.first = t.second = std::make_shared<int>(1); })), (v.first == v.second && *v.first == 1)) \
  ROW(WeakAndOwner, (with<Observed>([](auto& o) { o.observer = o.owner = std::make_shared<int>(1); })), (v.observer.lock() == v.owner)) \
  ROW(AliasOfFirstMember, (with<Aliased>([](auto& a) { a.whole = std::make_shared<Point>(Point{1, 2}); a.member = {a.whole, &a.whole->x}; })), (*v.member == 1 && *v.whole == *sent.whole))
// clang-format on
