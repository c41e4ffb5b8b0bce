#include "actors/sweep/space/constraint.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "actors/support/checked.h"
#include "actors/support/named_values.h"
#include "actors/support/settings/section.h"
#include "actors/sweep/space/space.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kMaxConstraintLength = 500;  // It also limits the depth of the recursion.

bool is_name_letter(char letter) {
  return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_' || letter == '.';
}

// Rounding errors are ignored, so that 0.1 + 0.2 == 0.3.
bool are_equal(const Value& a, const Value& b) {
  std::optional<double> x = as_number(a);
  std::optional<double> y = as_number(b);
  if (!x || !y) return a == b;
  return *x == *y || std::abs(*x - *y) <= 1e-14 * std::min(std::abs(*x), std::abs(*y));
}

Value operate(std::string_view operation, const Value& a, const Value& b) {
  if (operation == "and") return std::get<bool>(a) && std::get<bool>(b);
  if (operation == "or") return std::get<bool>(a) || std::get<bool>(b);
  if (operation == "not") return !std::get<bool>(a);
  if (operation == "==") return are_equal(a, b);
  if (operation == "!=") return !are_equal(a, b);
  double x = as_number(a).value_or(NAN);
  double y = as_number(b).value_or(NAN);
  if (operation[0] == '<' || operation[0] == '>') {
    if (are_equal(a, b)) return operation.ends_with('=');
    return operation[0] == '<' ? x < y : x > y;
  }
  if (operation == "+") return x + y;
  if (operation == "-") return x - y;
  if (operation == "*") return x * y;
  if (operation == "/") return x / y;
  if (operation == "//") return std::floor(x / y);
  if (operation == "%") return x - y * std::floor(x / y);
  return std::pow(x, y);
}

}  // namespace

// A recursive descent. Each method returns the index of the node that it added last.
class Constraint::Parser {
 public:
  Parser(const std::string& text, const Space& space, Constraint& to)
      : text_(text), rest_(text), space_(space), to_(to) {}

  void parse() {
    std::size_t root = disjunction();
    if (!rest_.empty()) fail(fmt::format("expected an operator, got \"{}\"", rest_));
    if (to_.nodes_[root].type != Type::boolean) fail("expected a comparison, such as a < b");
  }

 private:
  [[noreturn]] void fail(const std::string& what) const {
    throw_invalid("constraint \"{}\": {}", text_, what);
  }

  void skip_blanks() { rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n"), rest_.size())); }

  bool is_next(std::string_view token) const {
    if (!rest_.starts_with(token)) return false;
    return token.size() == rest_.size() || !is_name_letter(token.back()) ||
           !is_name_letter(rest_[token.size()]);
  }

  // Consumes and returns the first of the tokens that is next, or returns an empty string.
  std::string take(std::initializer_list<std::string_view> tokens) {
    skip_blanks();
    for (std::string_view token : tokens) {
      if (!is_next(token)) continue;
      rest_.remove_prefix(token.size());
      return std::string(token);
    }
    return {};
  }

  std::size_t add(Node node) {
    to_.nodes_.push_back(std::move(node));
    return to_.nodes_.size() - 1;
  }

  std::size_t combine(const std::string& operation, std::size_t left, std::size_t right, Type operands,
                      Type result) {
    for (auto [index, other] : {std::pair(left, right), std::pair(right, left)}) {
      const Node& node = to_.nodes_[index];
      if (operands != Type::other && node.type != operands)
        fail(fmt::format("{} requires {}{}", operation, operands == Type::number ? "numbers" : "conditions",
                         node.parameter.empty() ? "" : ", but " + node.parameter + " has other values"));
      const Value& literal = to_.nodes_[other].literal;
      std::optional<std::size_t> parameter = space_.find(node.parameter);
      if (parameter && std::holds_alternative<std::string>(literal) &&
          !space_.distribution(*parameter).locate(literal))
        fail(fmt::format("{} never has the value {}", node.parameter, to_json(literal)));
    }
    return add({result, operation, left, right});
  }

  std::size_t sequence(std::initializer_list<std::string_view> operations, std::size_t (Parser::*operand)(),
                       Type type) {
    std::size_t left = (this->*operand)();
    for (std::string operation; !(operation = take(operations)).empty();)
      left = combine(operation, left, (this->*operand)(), type, type);
    return left;
  }

  std::size_t disjunction() { return sequence({"or"}, &Parser::conjunction, Type::boolean); }
  std::size_t conjunction() { return sequence({"and"}, &Parser::negation, Type::boolean); }
  std::size_t sum() { return sequence({"+", "-"}, &Parser::product, Type::number); }
  std::size_t product() { return sequence({"*", "//", "/", "%"}, &Parser::power, Type::number); }

  std::size_t negation() {
    if (take({"not"}).empty()) return comparison();
    std::size_t operand = negation();
    return combine("not", operand, operand, Type::boolean, Type::boolean);
  }

  // As in Python, a < b < c means a < b and b < c.
  std::size_t comparison() {
    std::size_t left = sum();
    std::optional<std::size_t> all;
    for (std::string operation; !(operation = take({"==", "!=", "<=", ">=", "<", ">"})).empty();) {
      std::size_t right = sum();
      Type operands = operation == "==" || operation == "!=" ? Type::other : Type::number;
      std::size_t one = combine(operation, std::exchange(left, right), right, operands, Type::boolean);
      all = all ? combine("and", *all, one, Type::boolean, Type::boolean) : one;
    }
    return all.value_or(left);
  }

  std::size_t power() {
    if (!take({"-"}).empty()) {
      std::size_t zero = add({.type = Type::number, .literal = 0.0});
      return combine("-", zero, power(), Type::number, Type::number);
    }
    std::size_t base = operand();
    return take({"**"}).empty() ? base : combine("**", base, power(), Type::number, Type::number);
  }

  std::size_t operand() {
    if (!take({"("}).empty()) {
      std::size_t inner = disjunction();
      if (take({")"}).empty()) fail(fmt::format("expected ), got \"{}\"", rest_));
      return inner;
    }
    if (std::string quote = take({"'", "\""}); !quote.empty()) {
      std::size_t end = rest_.find(quote);
      if (end == std::string_view::npos) fail("a string has no closing quote");
      return add(
          {.type = Type::other, .literal = std::string(std::exchange(rest_, rest_.substr(end + 1)), 0, end)});
    }
    if (std::string word = take({"true", "True", "false", "False"}); !word.empty())
      return add({.type = Type::boolean, .literal = word.ends_with("rue")});
    if (!take({"null", "None"}).empty()) return add({Type::other});
    if (std::optional<std::size_t> found = parameter()) return *found;
    double number = 0;
    auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    if (error != std::errc() || !std::isfinite(number)) fail_at_operand();
    rest_.remove_prefix(end - rest_.data());
    return add({.type = Type::number, .literal = number});
  }

  // The longest name counts, so that a name may contain a hyphen.
  std::optional<std::size_t> parameter() {
    std::string name;
    for (std::size_t i = 0; i < space_.size(); ++i)
      if (space_.name(i).size() > name.size() && is_next(space_.name(i))) name = space_.name(i);
    std::optional<std::size_t> index = space_.find(name);
    if (!index) return {};
    rest_.remove_prefix(name.size());
    to_.names_.push_back(name);
    const std::vector<Value>& values = space_.distribution(*index).values;
    Type type = Type::other;
    if (std::ranges::all_of(values, [](const Value& one) { return std::holds_alternative<bool>(one); }))
      type = Type::boolean;
    if (std::ranges::all_of(values, [](const Value& one) { return as_number(one).has_value(); }))
      type = Type::number;
    return add({.type = type, .parameter = name});
  }

  [[noreturn]] void fail_at_operand() const {
    std::string word(rest_.begin(), std::ranges::find_if_not(rest_, is_name_letter));
    if (word.empty())
      fail(fmt::format("expected a parameter, a number or a quoted string, got \"{}\"", rest_));
    std::vector<std::string> names;
    for (std::size_t i = 0; i < space_.size(); ++i) names.push_back(space_.name(i));
    fail("unknown parameter " + word + settings::suggestion(word, names));
  }

  const std::string& text_;
  std::string_view rest_;
  const Space& space_;
  Constraint& to_;
};

Constraint::Constraint(const std::string& text, const Space& space) {
  if (text.size() > kMaxConstraintLength)
    throw_invalid("a constraint must have at most {} characters, got {}", kMaxConstraintLength, text.size());
  Parser(text, space, *this).parse();
}

bool Constraint::holds(const Parameters& parameters) const {
  // A value is unknown if it depends on an inactive parameter. Operands precede their operations.
  std::vector<std::optional<Value>> values;
  values.reserve(nodes_.size());
  for (const Node& node : nodes_) {
    std::optional<Value> value;
    if (node.operation.empty()) {
      const Value* known = node.parameter.empty() ? &node.literal : find_named(parameters, node.parameter);
      if (known != nullptr) value = *known;
    } else if (const auto& left = values[node.left], &right = values[node.right]; left && right) {
      value = operate(node.operation, *left, *right);
    } else if (const auto& known = left ? left : right;
               known && (node.operation == "and" || node.operation == "or")) {
      if (std::get<bool>(*known) == (node.operation == "or")) value = known;
    }
    values.push_back(std::move(value));
  }
  const std::optional<Value>& result = values.back();
  return !result || std::get<bool>(*result);
}

}  // namespace troupe::sweep
