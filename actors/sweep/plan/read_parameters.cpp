// The `parameters` of a sweep file.
#include "actors/sweep/plan/read_parameters.h"

#include <fmt/core.h>

#include <cmath>
#include <map>

namespace troupe::sweep {

using settings::suggestion;
namespace {

using Kind = Distribution::Kind;
constexpr std::size_t kMostValues = 1'000'000;
constexpr int kDeepest = 16;

struct Named {
  Kind kind;
  bool rounded = false;    // to q
  bool by_values = false;  // bounds are values, not exponents
};

const std::map<std::string, Named>& distributions() {
  static const std::map<std::string, Named> all = {
      {"constant", {Kind::constant}},
      {"categorical", {Kind::categorical}},
      {"categorical_w_probabilities", {Kind::categorical}},
      {"int_uniform", {Kind::int_uniform}},
      {"uniform", {Kind::uniform}},
      {"q_uniform", {Kind::uniform, true}},
      {"log_uniform", {Kind::log_uniform}},
      {"log_uniform_values", {Kind::log_uniform, false, true}},
      {"q_log_uniform", {Kind::log_uniform, true}},
      {"q_log_uniform_values", {Kind::log_uniform, true, true}},
      {"inv_log_uniform", {Kind::inv_log_uniform}},
      {"inv_log_uniform_values", {Kind::inv_log_uniform, false, true}},
      {"normal", {Kind::normal}},
      {"q_normal", {Kind::normal, true}},
      {"log_normal", {Kind::log_normal}},
      {"q_log_normal", {Kind::log_normal, true}},
      {"beta", {Kind::beta}},
      {"q_beta", {Kind::beta, true}},
  };
  return all;
}

std::vector<Value> values_of(const Section& from, const char* key) {
  const YamlNode& list = from.node(key);
  if (list.kind != YamlNode::Kind::list)
    from.fail(fmt::format("{} must be a list, such as [1, 2, 3]", key), list);
  if (list.items.size() > kMostValues)
    from.fail(fmt::format("{} must have at most {} items, got {}", key, kMostValues, list.items.size()),
              list);
  std::vector<Value> out;
  for (const YamlNode& one : list.items) out.push_back(to_value(one));
  return out;
}

bool is_whole(const Section& from, const char* key) {
  return std::holds_alternative<std::int64_t>(to_value(from.node(key)));
}

// Which one is meant where no name stands.
std::string guess(const Section& from) {
  if (from.all().find("value") != nullptr) return "constant";
  if (from.has("values")) return "categorical";
  if (from.has("min") && from.has("max"))
    return is_whole(from, "min") && is_whole(from, "max") ? "int_uniform" : "uniform";
  if (from.has("mu") || from.has("sigma")) return "normal";
  from.fail("a parameter requires value, values, or min and max");
}

double needed(const Section& from, const char* key, const std::string& distribution) {
  if (auto number = from.number(key)) return *number;
  from.fail(fmt::format("the {} distribution requires {}", distribution, key));
}

Distribution read_one(const Section& from) {
  from.expect(
      {"value", "values", "probabilities", "distribution", "min", "max", "mu", "sigma", "q", "a", "b"});
  std::string name = from.text("distribution");
  if (name.empty()) name = guess(from);
  auto known = distributions().find(name);
  if (known == distributions().end()) {
    std::vector<std::string> names;
    for (const auto& one : distributions()) names.push_back(one.first);
    from.fail("unknown distribution " + name + suggestion(name, names), from.node("distribution"));
  }
  auto [kind, rounded, by_values] = known->second;
  Distribution out;
  out.kind = kind;
  if (kind == Kind::constant) {
    out.values = {to_value(from.node("value"))};
  } else if (kind == Kind::categorical) {
    if (!from.has("values")) from.fail(fmt::format("the {} distribution requires values", name));
    out.values = values_of(from, "values");
    if (from.has("probabilities")) {
      for (const Value& one : values_of(from, "probabilities")) {
        const auto* number = std::get_if<double>(&one);
        const auto* whole = std::get_if<std::int64_t>(&one);
        if (number == nullptr && whole == nullptr)
          from.fail(fmt::format("probabilities must be numbers, got {}", settings::to_json(one)),
                    from.node("probabilities"));
        out.probabilities.push_back(number != nullptr ? *number : static_cast<double>(*whole));
      }
    }
  } else if (kind == Kind::beta) {
    out.low = needed(from, "a", name);
    out.high = needed(from, "b", name);
  } else if (kind == Kind::normal || kind == Kind::log_normal) {
    out.low = from.number("mu", 0);
    out.high = from.number("sigma", 1);
  } else {
    out.low = needed(from, "min", name);
    out.high = needed(from, "max", name);
    if (kind == Kind::int_uniform && (!is_whole(from, "min") || !is_whole(from, "max")))
      from.fail(fmt::format("min and max of int_uniform must be integers, got {} and {}", from.text("min"),
                            from.text("max")));
  }
  if (by_values) {
    if (out.low <= 0)
      from.fail(fmt::format("min of {} must be > 0, got {}", name, out.low), from.node("min"));
    out.low = std::log(out.low);
    out.high = std::log(out.high);
    if (kind == Kind::inv_log_uniform) std::tie(out.low, out.high) = std::pair(-out.high, -out.low);
  }
  if (rounded || from.has("q")) out.q = from.number("q", 1);
  if (from.has("q") && out.q <= 0) from.fail(fmt::format("q must be > 0, got {}", out.q), from.node("q"));
  if (std::string fault = out.fault(); !fault.empty()) from.fail(fault);
  return out;
}

}  // namespace

void read_parameters(const Section& all, const std::string& before, Space& to, int depth) {
  if (depth > kDeepest) all.fail(fmt::format("parameters are nested more than {} levels deep", kDeepest));
  for (const auto& [at, given] : all.all().pairs) {
    const std::string& key = at.text;
    std::string name = before + key;
    if (key.empty()) all.fail("a parameter name must not be empty", at);
    if (to.has(name)) all.fail(fmt::format("the parameter {} is defined twice", name), at);
    Distribution plain;
    if (given.kind != YamlNode::Kind::map) {  // "lr: 0.1", "lr: [0.1, 0.2]"
      bool is_list = given.kind == YamlNode::Kind::list;
      plain.kind = is_list ? Kind::categorical : Kind::constant;
      for (const YamlNode& value : given.items) plain.values.push_back(to_value(value));
      if (!is_list) plain.values = {to_value(given)};
      if (std::string fault = plain.fault(); !fault.empty()) all.fail(name.append(": ").append(fault), at);
      to.add(name, std::move(plain));
      continue;
    }
    Section section = all.section(key, "the parameter " + name);
    if (!section.has("parameters")) {
      to.add(name, read_one(section));
      continue;
    }
    section.expect({"parameters"});
    read_parameters(section.section("parameters", "the parameters of " + name), name + ".", to, depth + 1);
  }
}

}  // namespace troupe::sweep
