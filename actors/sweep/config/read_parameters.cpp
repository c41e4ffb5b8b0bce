// The `parameters` of a sweep file.
#include "actors/sweep/config/read_parameters.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <set>

#include "actors/sweep/search/random.h"
#include "actors/sweep/space/value.h"
#include "troupe/errors.h"

namespace troupe::sweep {

using settings::suggestion;
namespace {

using Kind = Distribution::Kind;
constexpr std::size_t kMaxValues = 1'000'000;
constexpr int kDeepest = 16;

struct Named {
  Kind kind;
  bool rounded = false;    // Values are rounded to multiples of q.
  bool by_values = false;  // The bounds are values, not exponents.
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

// Weights & Biases passes a whole number such as 1e5 as an integer.
Value listed_value(const YamlNode& node, int version) {
  Value value = to_value(node);
  const auto* number = std::get_if<double>(&value);
  bool is_integral = number != nullptr && node.text.find('.') == node.text.npos &&
                     *number == std::floor(*number) && std::abs(*number) < 9e15;
  return is_integral && version >= 2 ? Value(static_cast<std::int64_t>(*number)) : value;
}

std::vector<Value> values_of(const Section& from, const char* key, int version) {
  const YamlNode& list = from.node(key);
  if (list.kind != YamlNode::Kind::list)
    from.fail(fmt::format("{} must be a list, such as [1, 2, 3]", key), list);
  if (list.items.size() > kMaxValues)
    from.fail(fmt::format("{} must have at most {} items, got {}", key, kMaxValues, list.items.size()), list);
  std::vector<Value> out;
  for (const YamlNode& one : list.items) out.push_back(listed_value(one, version));
  return out;
}

bool is_integer(const Section& from, const char* key) {
  return std::holds_alternative<std::int64_t>(to_value(from.node(key)));
}

// Infers the distribution of a parameter that does not name one.
std::string guess(const Section& from) {
  if (from.all().find("value") != nullptr) return "constant";
  if (from.has("values")) return "categorical";
  if (from.has("min") && from.has("max"))
    return is_integer(from, "min") && is_integer(from, "max") ? "int_uniform" : "uniform";
  if (from.has("mu") || from.has("sigma")) return "normal";
  from.fail("a parameter requires value, values, or min and max");
}

double needed(const Section& from, const char* key, const std::string& distribution) {
  if (auto number = from.number(key)) return *number;
  from.fail(fmt::format("the {} distribution requires {}", distribution, key));
}

// Refuses ranges without usable values, and warns about ranges that are probably mistakes.
void check_range(const Section& from, const std::string& parameter, const std::string& name,
                 const Distribution& distribution, Plan& plan) {
  if (!distribution.has_bounds()) return;
  auto warn = [&](const std::string& text) {
    plan.warnings.push_back(fmt::format("parameter {}: {}", parameter, text));
  };
  auto [min, max] = distribution.bounds();
  if (distribution.is_logarithmic() && !name.ends_with("_values")) {
    std::string text = fmt::format(
        "min and max of {0} are exponents of e, so its values range from {1:.4g} to {2:.4g}; use {3}_values "
        "to give "
        "the values themselves",
        name, min, max, name);
    if (!std::isfinite(max) || min == 0) from.fail(fmt::format("parameter {}: {}", parameter, text));
    if (distribution.low > 0) warn(text);
  }
  if (distribution.q > 0 && plan.searcher != "grid" && !distribution.locate(distribution.value(0.5))) {
    from.fail(fmt::format(
        "parameter {}: no multiple of q ({}) is between min ({:.6g}) and max ({:.6g}); set a smaller q",
        parameter, distribution.q, min, max));
  }
  if (distribution.kind == Kind::int_uniform && !from.has("distribution") && min == 0 && max == 1)
    warn(
        "min and max are integers, so the only values are 0 and 1; write 0.0 and 1.0 for a continuous range");
  if (distribution.kind == Kind::uniform && min > 0 && max / min >= 1000 && distribution.q == 0)
    warn(fmt::format(
        "90% of the values from {} to {} are above {:.3g}; use distribution: log_uniform_values to cover "
        "every order of magnitude",
        min, max, min + (max - min) / 10));
}

// Refuses arguments that are finite, but too extreme to compute the distribution's values.
void check_magnitude(const Section& from, const std::string& parameter, const Distribution& distribution) {
  constexpr double kMaxBetaShape = 1e9;
  for (Kind discrete : {Kind::constant, Kind::categorical, Kind::int_uniform})
    if (distribution.kind == discrete) return;
  if (distribution.kind == Kind::beta && std::max(distribution.low, distribution.high) > kMaxBetaShape) {
    from.fail(fmt::format("parameter {}: a and b must be <= {:g}, got {:g} and {:g}", parameter,
                          kMaxBetaShape, distribution.low, distribution.high));
  }
  for (double position : {0.0, std::nextafter(1.0, 0.0)}) {
    double value = as_number(distribution.value(position)).value_or(0);
    if (!std::isfinite(value)) {
      from.fail(fmt::format(
          "parameter {}: values must be finite, but this distribution can produce {}; use a narrower range{}",
          parameter, value, distribution.q > 0 ? " or a larger q" : ""));
    }
  }
}

Distribution read_one(const Section& from, const std::string& parameter, Plan& plan) {
  from.expect({"value", "values", "probabilities", "distribution", "min", "max", "mu", "sigma", "q", "a", "b",
               "when"});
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
  out.rounds_within_bounds = plan.version >= 2;
  if (kind == Kind::constant) {
    out.values = {listed_value(from.node("value"), plan.version)};
  } else if (kind == Kind::categorical) {
    if (!from.has("values")) from.fail(fmt::format("the {} distribution requires values", name));
    out.values = values_of(from, "values", plan.version);
    if (from.has("probabilities")) {
      for (const Value& one : values_of(from, "probabilities", plan.version)) {
        const auto* number = std::get_if<double>(&one);
        const auto* integer = std::get_if<std::int64_t>(&one);
        if (number == nullptr && integer == nullptr)
          from.fail(fmt::format("probabilities must be numbers, got {}", settings::to_json(one)),
                    from.node("probabilities"));
        out.probabilities.push_back(number != nullptr ? *number : static_cast<double>(*integer));
      }
    }
  } else if (kind == Kind::beta) {
    out.low = from.number("a", 1);
    out.high = from.number("b", 1);
  } else if (kind == Kind::normal || kind == Kind::log_normal) {
    out.low = from.number("mu", 0);
    out.high = from.number("sigma", 1);
  } else {
    out.low = needed(from, "min", name);
    out.high = needed(from, "max", name);
    if (kind == Kind::int_uniform && (!is_integer(from, "min") || !is_integer(from, "max")))
      from.fail(fmt::format("min and max of int_uniform must be integers, got {} and {}", from.text("min"),
                            from.text("max")));
  }
  if (plan.version >= 4 && (by_values || kind == Kind::uniform)) out.exact_bounds = {out.low, out.high};
  if (by_values) {
    if (out.low <= 0)
      from.fail(fmt::format("min of {} must be > 0, got {}", name, out.low), from.node("min"));
    if (out.high < out.low) from.fail(fmt::format("min must be <= max ({}), got {}", out.high, out.low));
    out.low = std::log(out.low);
    out.high = std::log(out.high);
    if (kind == Kind::inv_log_uniform) std::tie(out.low, out.high) = std::pair(-out.high, -out.low);
  }
  if (rounded || from.has("q")) out.q = from.number("q", 1);
  if (from.has("q") && out.q <= 0) from.fail(fmt::format("q must be > 0, got {}", out.q), from.node("q"));
  if (std::string fault = out.fault(); !fault.empty()) from.fail(fault);
  if (plan.version >= 2) {
    check_range(from, parameter, name, out, plan);
    check_magnitude(from, parameter, out);
  }
  return out;
}

// A `when` mapping, and the range of parameters to which it applies.
struct PendingCondition {
  Section when;
  std::size_t first, end;
};

// "lr: 0.1" or "lr: [0.1, 0.2]".
Distribution read_shorthand(const YamlNode& given, int version) {
  Distribution out;
  bool is_list = given.kind == YamlNode::Kind::list;
  out.kind = is_list ? Kind::categorical : Kind::constant;
  for (const YamlNode& value : given.items) out.values.push_back(listed_value(value, version));
  if (!is_list) out.values = {listed_value(given, version)};
  return out;
}

void read_group(const Section& all, const std::vector<std::string>& outer, Plan& to,
                std::vector<PendingCondition>& conditions) {
  if (outer.size() > kDeepest)
    all.fail(fmt::format("parameters are nested more than {} levels deep", kDeepest));
  std::string prefix;
  for (const std::string& key : outer) prefix += key + ".";
  for (const auto& [at, given] : all.all().pairs) {
    std::string name = prefix + at.text;
    std::vector<std::string> path = outer;
    path.push_back(at.text);
    if (at.text.empty()) all.fail("a parameter name must not be empty", at);
    if (to.space.has(name)) all.fail(fmt::format("the parameter {} is defined twice", name), at);
    if (given.kind != YamlNode::Kind::map) {
      Distribution plain = read_shorthand(given, to.version);
      if (std::string fault = plain.fault(); !fault.empty()) all.fail(fmt::format("{}: {}", name, fault), at);
      to.space.add(std::move(path), std::move(plain));
      continue;
    }
    Section section = all.section(at.text, "the parameter " + name);
    std::size_t first = to.space.size();
    if (section.has("parameters")) {
      section.expect({"parameters", "when"});
      read_group(section.section("parameters", "the parameters of " + name), path, to, conditions);
    } else {
      to.space.add(std::move(path), read_one(section, name, to));
    }
    if (section.has("when"))
      conditions.push_back({section.section("when", "when of " + name), first, to.space.size()});
  }
}

void add_conditions(const PendingCondition& pending, Space& space) {
  for (const auto& [key, given] : pending.when.all().pairs) {
    Space::Condition condition{find_parameter(pending.when, key, space),
                               read_shorthand(given, kSweepVersion).values};
    const Distribution& parent = space.distribution(condition.parent);
    if (!parent.is_discrete() || given.kind == YamlNode::Kind::map || condition.values.empty())
      pending.when.fail(
          fmt::format("when requires a value or a list of values of a discrete parameter, got {}: {}",
                      key.text, to_json(to_value(given))),
          key);
    for (const Value& value : condition.values)
      if (!parent.locate(value))
        pending.when.fail(fmt::format("{} never has the value {}", key.text, to_json(value)), key);
    for (std::size_t index = pending.first; index < pending.end; ++index) {
      if (!space.add_condition(index, condition))
        pending.when.fail(
            fmt::format("the conditions of {} and {} form a cycle", space.name(index), key.text), key);
    }
  }
}

void read_initial_values(const Section& from, const std::string& prefix, const Space& space, Parameters& to) {
  for (const auto& [key, given] : from.all().pairs) {
    YamlNode full_key = key;
    full_key.text = prefix + key.text;
    if (given.kind == YamlNode::Kind::map && !space.has(full_key.text)) {
      read_initial_values(from.section(key.text, full_key.text), full_key.text + ".", space, to);
      continue;
    }
    Value value = to_value(given);
    Point at(space.dimensions().size());
    if (!space.move_to(at, find_parameter(from, full_key, space), value))
      from.fail(
          fmt::format(
              "initial trial: {} = {} is outside the search space; add it to the values or widen the range",
              full_key.text, to_json(value)),
          key);
    to.emplace_back(full_key.text, std::move(value));
  }
}

// The parameters that an initial trial leaves open are drawn later, so several draws are tried here.
void warn_of_inactive_values(const Parameters& given, Plan& plan) {
  constexpr int kDraws = 256;
  std::set<std::string> active;
  Random random(0, 0);
  for (int draw = 0; draw < kDraws; ++draw) {
    Point at(plan.space.dimensions().size());
    for (double& coordinate : at) coordinate = random.uniform();
    plan.space.move_to(at, given);
    for (const auto& parameter : plan.space.values(at)) active.insert(parameter.first);
  }
  for (const auto& [name, value] : given) {
    if (active.contains(name)) continue;
    plan.warnings.push_back(
        fmt::format("initial trial {}: ignoring {} = {}, because its condition does not hold",
                    plan.initial_trials.size(), name, to_json(value)));
  }
}

// Trials are found by drawing until one meets the constraints, so a fair share of the draws must.
bool can_meet_constraints(const Space& space, const std::function<bool(Point)>& meets) {
  constexpr int kDraws = 100'000, kEnough = 10;
  Random random(0, 0);
  int found = 0;
  for (int draw = 0; draw < kDraws && found < kEnough; ++draw)
    if (meets(space.sample(random))) ++found;
  return found == kEnough;
}

}  // namespace

std::size_t find_parameter(const Section& from, const YamlNode& name, const Space& space) {
  if (auto index = space.find(name.text)) return *index;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < space.size(); ++i) names.push_back(space.name(i));
  from.fail("unknown parameter " + name.text + suggestion(name.text, names), name);
}

void read_parameters(const Section& all, Plan& to) {
  std::vector<PendingCondition> conditions;
  read_group(all, {}, to, conditions);
  for (const PendingCondition& pending : conditions) add_conditions(pending, to.space);
}

void read_constraints(const Section& troupe, Space& space) {
  constexpr std::size_t kMaxConstraints = 32;
  std::vector<std::string> texts = troupe.texts("constraints");
  if (texts.size() > kMaxConstraints)
    troupe.fail(fmt::format("constraints must have at most {} items, got {}", kMaxConstraints, texts.size()),
                troupe.node("constraints"));
  for (const std::string& text : texts) {
    try {
      space.add_constraint(Constraint(text, space));
    } catch (const InvalidArgument& invalid) {
      troupe.fail(invalid.error().message, troupe.node("constraints"));
    }
  }
}

void check_constraints(const Section& troupe, const Space& space) {
  const YamlNode& where = troupe.node("constraints");
  if (space.places() > Space::kMaxConstrainedGrid)
    troupe.fail(fmt::format("a grid with constraints must have at most {} points, got {}; use method: random",
                            Space::kMaxConstrainedGrid, space.places()),
                where);
  if (space.places() != 0 && space.combinations() == 0)
    troupe.fail("no point of the grid meets the constraints", where);
  auto meets = [&](const Point& at) { return space.meets_constraints(at); };
  if (space.places() == 0 && !can_meet_constraints(space, meets))
    troupe.fail("fewer than 1 in 10,000 points meet the constraints; loosen them, or narrow the ranges",
                where);
}

void read_initial_trials(const Section& troupe, Plan& to) {
  const YamlNode& list = troupe.node("initial_trials");
  if (list.kind != YamlNode::Kind::list)
    troupe.fail("initial_trials must be a list of mappings, such as [{lr: 0.001, layers: 2}]", list);
  for (const YamlNode& item : list.items) {
    Parameters& given = to.initial_trials.emplace_back();
    read_initial_values({item, troupe.file(), "an initial trial"}, "", to.space, given);
    warn_of_inactive_values(given, to);
    auto point = static_cast<std::uint32_t>(to.initial_trials.size());
    if (!can_meet_constraints(to.space, [&](Point at) { return to.move_to_initial_trial(at, point); }))
      troupe.fail(fmt::format("the initial trial {} does not meet the constraints", to_json(given)), item);
  }
}

}  // namespace troupe::sweep
