// Sends each value of the table through a call, a stream, put() and a snapshot. With the argument
// `in_process`, the calls stay within one process. It prints each difference and exits with 1.
#include <cstdio>

#include "core/codec/layout.h"
#include "tests/integration/values/table.h"

namespace values {

template <class... Row>
struct Rows {};
#define LIST_ROW(name, value, condition, python) , name##Row
template <class Unused, class... Row>
using RowsAfter = Rows<Row...>;
using Table = RowsAfter<void VALUE_TABLE(LIST_ROW)>;

class Mirror {
 public:
  // It also checks the argument, because two equal faults could cancel each other.
  template <class Row>
  TypeOf<Row> reflect(TypeOf<Row> value) {
    if (!Row::is_equal(value, true)) throw std::runtime_error("the argument differs");
    return value;
  }
  template <class Row>
  troupe::Generator<TypeOf<Row>> stream() {
    auto value = Row::make();
    co_yield value;
  }

  int size_of(const Shape& shape) { return shape.size(); }
  const Shape& shape() const { return square_; }
  troupe::Generator<Shape> shapes() { co_yield static_cast<Shape&>(square_); }
  bool observe(const Observed& observed) { return !observed.observer.expired(); }

 private:
  Square square_{3};
};

template <class... Row>
constexpr auto describe_mirror(Rows<Row...>) {
  return troupe::describe<Mirror>("Mirror")
      .methods<&Mirror::reflect<Row>..., &Mirror::stream<Row>..., &Mirror::size_of, &Mirror::shape,
               &Mirror::shapes, &Mirror::observe>();
}

}  // namespace values

template <>
inline constexpr auto troupe::actor<values::Mirror> = values::describe_mirror(values::Table());

namespace values {
namespace {

int failures = 0;

template <class F>
void check(const char* row, const char* path, F holds) {
  std::string problem = "the value differs";
  try {
    if (holds()) return;
  } catch (const std::exception& e) {
    problem = e.what();
  }
  std::printf("%s in %s: %s\n", row, path, problem.c_str());
  ++failures;
}

template <class Row>
void check_row(const troupe::Handle<Mirror>& mirror) {
  check(Row::kName, "a call",
        [&] { return Row::is_equal(mirror.call<&Mirror::reflect<Row>>(Row::make()).get(), true); });
  check(Row::kName, "a stream",
        [&] { return Row::is_equal(mirror.call<&Mirror::stream<Row>>().next().value(), false); });
  check(Row::kName, "an object", [&] {
    auto object = troupe::put(Row::make()).get();
    return Row::is_equal(*object, false);
  });
  check(Row::kName, "a snapshot", [&] {
    troupe::Writer bytes;
    std::string layout =
        troupe::save_with_layout(bytes, [](troupe::Writer& to) { troupe::encode(to, Row::make()); });
    troupe::Reader reader(bytes.bytes());
    TypeOf<Row> value{};
    troupe::load_with_layout(reader, layout, [&](troupe::Reader& from) { troupe::decode(from, value); });
    return Row::is_equal(value, false);
  });
}

template <class F>
void check_fails(const char* row, const char* path, std::string_view message, F send) {
  check(row, path, [&] {
    try {
      send();
    } catch (const troupe::ThrowsError& e) {
      if (std::string_view(e.what()).find(message) == std::string_view::npos) throw;
      return true;
    }
    return false;
  });
}

// Only at run time is it known that these values would change.
void check_dynamic_faults(const troupe::Handle<Mirror>& mirror) {
  Square square(3);
  const Shape& shape = square;
  troupe::Writer bytes;
  constexpr std::string_view kSliced = "values::Square would arrive as its base class values::Shape";
  check_fails("Sliced", "an argument", kSliced, [&] { mirror.call<&Mirror::size_of>(shape).get(); });
  check_fails("Sliced", "a result", kSliced, [&] { mirror.call<&Mirror::shape>().get(); });
  check_fails("Sliced", "a stream", kSliced, [&] { mirror.call<&Mirror::shapes>().next(); });
  check_fails("Sliced", "an object", kSliced, [&] { troupe::put(shape); });
  check_fails("Sliced", "a snapshot", kSliced, [&] { troupe::encode(bytes, shape); });

  auto owner = std::make_shared<int>(1);
  Observed unowned{owner, nullptr};
  constexpr std::string_view kExpired = "would arrive expired";
  check_fails("Unowned", "a call", kExpired, [&] { mirror.call<&Mirror::observe>(unowned).get(); });
  check_fails("Unowned", "an object", kExpired, [&] { troupe::put(unowned); });
  check_fails("Unowned", "a snapshot", kExpired, [&] { troupe::encode(bytes, unowned); });
}

// These have no serialization or cannot be decoded, but their bytes are their value.
class Half {
  [[maybe_unused]] std::uint16_t bits_ = 0;
};
struct Nibbles {
  unsigned low : 4, high : 4;
};
struct Embedding {
  float numbers[1024];
};
template <class T>
constexpr bool kIsReadInPlace =
    std::is_same_v<typename troupe::Object<std::vector<T>>::View, std::span<const T>>;
static_assert(kIsReadInPlace<Point> && kIsReadInPlace<Color> &&
              kIsReadInPlace<std::optional<std::complex<float>>>);
static_assert(kIsReadInPlace<Half> && kIsReadInPlace<Nibbles> && kIsReadInPlace<Embedding>);

template <class... Row>
void check_table(Rows<Row...>, const troupe::Handle<Mirror>& mirror) {
  (check_row<Row>(mirror), ...);
  std::vector<Word> words{Word("plum")};
  check("Words", "a span", [&] { return troupe::put(std::span(words)).get()->front().was_loaded(); });
}

}  // namespace
}  // namespace values

int main(int argc, char** argv) {
  bool in_process = argc > 1 && std::string_view(argv[1]) == "in_process";
  troupe::Runtime runtime(argc, argv, troupe::classes<values::Mirror>,
                          troupe::RuntimeOptions().in_process(in_process));
  auto mirror = troupe::spawn<values::Mirror>();
  mirror.ready().get();
  values::check_table(values::Table(), mirror);
  values::check_dynamic_faults(mirror);
  return values::failures == 0 ? 0 : 1;
}
