// Hosts the actor `mirror` with methods for each row of the table of values, until its input ends. It prints
// each row's name and Python column, and then `ready`.
#include <cstdio>

#include "tests/integration/values/table.h"

namespace values {

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are parts of names.
// The interface of the test's Python actor.
struct Echo {
  virtual ~Echo() = default;
#define DECLARE_ECHO(name, ...) virtual TypeOf<name##Row> echo_##name(TypeOf<name##Row> value) = 0;
  VALUE_TABLE(DECLARE_ECHO)
  virtual void unused() = 0;
};

}  // namespace values

#define LIST_ECHO(name, ...) &values::Echo::echo_##name,
template <>
inline constexpr auto troupe::actor<values::Echo> =
    troupe::describe<values::Echo>("Echo").methods<VALUE_TABLE(LIST_ECHO) & values::Echo::unused>();

namespace values {

template <class Row, class V>
void expect_equal(const V& value) {
  if (!Row::is_equal(value, true)) throw std::runtime_error("the value differs in C++");
}

struct TableMirror {
#define DEFINE_METHODS(name, ...)                                                                         \
  TypeOf<name##Row> reflect_##name(const TypeOf<name##Row>& value) {                                      \
    expect_equal<name##Row>(value);                                                                       \
    return name##Row::make();                                                                             \
  }                                                                                                       \
  troupe::ObjectRef<TypeOf<name##Row>> store_##name(const troupe::ObjectRef<TypeOf<name##Row>>& object) { \
    auto opened = object.get();                                                                           \
    expect_equal<name##Row>(*opened);                                                                     \
    return troupe::put(name##Row::make());                                                                \
  }                                                                                                       \
  void ask_##name(const troupe::Handle<Echo>& echo) {                                                     \
    expect_equal<name##Row>(echo.call<&Echo::echo_##name>(name##Row::make()).get());                      \
  }
  VALUE_TABLE(DEFINE_METHODS)
  void unused() {}
};

}  // namespace values

#define LIST_METHODS(name, ...) \
  &values::TableMirror::reflect_##name, &values::TableMirror::store_##name, &values::TableMirror::ask_##name,
template <>
inline constexpr auto troupe::actor<values::TableMirror> =
    troupe::describe<values::TableMirror>("TableMirror")
        .methods<VALUE_TABLE(LIST_METHODS) & values::TableMirror::unused>();
// NOLINTEND(bugprone-macro-parentheses)

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<values::TableMirror>);
  troupe::spawn<values::TableMirror>(troupe::ActorOptions().name("mirror")).ready().get();
#define PRINT_ROW(name, value, condition, python) std::printf("row %s %s\n", #name, python);
  VALUE_TABLE(PRINT_ROW)
  std::puts("ready");
  std::fflush(stdout);
  std::getchar();
}
