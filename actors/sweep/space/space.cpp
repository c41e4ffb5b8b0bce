#include "actors/sweep/space/space.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <nlohmann/json.hpp>
#include <set>

#include "core/text/strings.h"

namespace troupe::sweep {
namespace {

std::uint64_t saturated_product(std::uint64_t a, std::uint64_t b) {
  constexpr std::uint64_t kMax = 1ULL << 63;
  return a > kMax / b ? kMax : a * b;
}

}  // namespace

void Space::add(std::vector<std::string> path, Distribution distribution) {
  std::string name;
  for (const std::string& key : path) name += (name.empty() ? "" : ".") + key;
  parameters_.push_back({std::move(name), std::move(path), std::move(distribution), coordinates_});
  if (varies(parameters_.back())) ++coordinates_;
}

bool Space::depends_on(std::size_t index, std::size_t ancestor) const {
  const auto& conditions = parameters_[index].conditions;
  return index == ancestor || std::any_of(conditions.begin(), conditions.end(), [&](const Condition& one) {
           return depends_on(one.parent, ancestor);
         });
}

bool Space::add_condition(std::size_t index, Condition condition) {
  if (depends_on(condition.parent, index)) return false;
  parameters_[index].conditions.push_back(std::move(condition));
  return true;
}

std::optional<std::size_t> Space::find(std::string_view name) const {
  for (std::size_t i = 0; i < parameters_.size(); ++i)
    if (parameters_[i].name == name) return i;
  return {};
}

bool Space::can_repeat() const {
  return std::all_of(parameters_.begin(), parameters_.end(), [](const Parameter& one) {
    return one.distribution.is_discrete() || !one.conditions.empty();
  });
}

std::string Space::become_grid() {
  places_ = 1;
  for (Parameter& one : parameters_) {
    auto size = one.distribution.grid_size();
    if (!size) return one.name;
    one.grid = *size;
    places_ = saturated_product(places_, *size);
  }
  combinations_ = count_combinations();
  return {};
}

// Only the parents of conditions and the constrained parameters are enumerated. The others multiply the
// count.
std::uint64_t Space::count_combinations() const {
  std::uint64_t max_enumerated = constraints_.empty() ? 100'000 : kMaxConstrainedGrid;
  std::set<std::size_t> parents;
  for (const Constraint& constraint : constraints_)
    for (const std::string& used : constraint.names())
      if (auto index = find(used); index && varies(*index)) parents.insert(*index);
  for (const Parameter& one : parameters_)
    for (const Condition& condition : one.conditions)
      if (varies(condition.parent)) parents.insert(condition.parent);
  std::uint64_t choices = 1;
  for (std::size_t parent : parents) choices = saturated_product(choices, parameters_[parent].grid);
  if (choices > max_enumerated) return places_;
  std::set<std::uint64_t> counted;
  std::uint64_t total = 0;
  for (std::uint64_t choice = 0; choice < choices; ++choice) {
    Point at = place(0);
    std::uint64_t rest = choice;
    for (std::size_t parent : parents) {
      const Parameter& one = parameters_[parent];
      at[one.coordinate] = (static_cast<double>(rest % one.grid) + 0.5) / one.grid;
      rest /= one.grid;
    }
    if (!meets_constraints(at) || !counted.insert(key(at)).second) continue;
    std::uint64_t others = 1;
    for (std::size_t i = 0; i < size(); ++i)
      if (!parents.contains(i) && is_active(parameters_[i], at))
        others = saturated_product(others, parameters_[i].grid);
    total += std::min(others, places_ - total);
  }
  return total;
}

std::vector<Dimension> Space::dimensions() const {
  std::vector<Dimension> out;
  for (const Parameter& one : parameters_) {
    if (varies(one)) out.push_back(one.distribution.dimension());
  }
  return out;
}

Point Space::settle(Point at, bool weighted) const {
  std::size_t index = 0;
  for (const Parameter& one : parameters_) {
    if (varies(one) && index < at.size()) {
      at[index] = one.distribution.settle(at[index], weighted);
      ++index;
    }
  }
  return at;
}

Point Space::sample(Random& random) const {
  if (places_ != 0) return place(random.next() % places_);
  Point at(coordinates_);
  for (double& coordinate : at) coordinate = random.uniform();
  return settle(std::move(at), true);
}

bool Space::meets_constraints(const Point& at) const {
  return constraints_.empty() || values_meet_constraints(values(at));
}

bool Space::values_meet_constraints(const Parameters& parameters) const {
  return std::ranges::all_of(constraints_, [&](const Constraint& one) { return one.holds(parameters); });
}

bool Space::allows(const Point& at) const {
  auto is_excluded = [&](const Parameter& one) {
    return varies(one) && !one.distribution.is_possible(at[one.coordinate]) && is_active(one, at);
  };
  return std::ranges::none_of(parameters_, is_excluded) && meets_constraints(at);
}

Value Space::value(const Parameter& one, const Point& at) {
  double where = varies(one) && one.coordinate < at.size() ? at[one.coordinate] : 0;
  if (one.grid > 0) return one.distribution.grid_value(static_cast<std::uint32_t>(where * one.grid));
  return one.distribution.value(where);
}

bool Space::is_active(const Parameter& one, const Point& at) const {
  return std::all_of(one.conditions.begin(), one.conditions.end(), [&](const Condition& condition) {
    const Parameter& parent = parameters_[condition.parent];
    Value actual = value(parent, at);
    auto matches = [&](const Value& listed) { return same_value(listed, actual); };
    return is_active(parent, at) && std::any_of(condition.values.begin(), condition.values.end(), matches);
  });
}

bool Space::has_conditions() const {
  return std::ranges::any_of(parameters_, [](const Parameter& one) { return !one.conditions.empty(); });
}

std::vector<bool> Space::active_coordinates(const Point& at) const {
  std::vector<bool> out;
  for (const Parameter& one : parameters_)
    if (varies(one)) out.push_back(is_active(one, at));
  return out;
}

Parameters Space::values(const Point& at) const {
  Parameters out;
  out.reserve(parameters_.size());
  for (const Parameter& one : parameters_)
    if (is_active(one, at)) out.emplace_back(one.name, value(one, at));
  return out;
}

std::uint64_t Space::key(const Point& at) const {
  std::uint64_t hash = 0;
  for (const Parameter& one : parameters_) {
    hash = mix(hash);
    if (!varies(one) || one.coordinate >= at.size() || !is_active(one, at)) continue;
    // A list may name a value several times in order to repeat it, so its position counts.
    bool is_listed = one.distribution.kind == Distribution::Kind::categorical;
    double identity = is_listed ? at[one.coordinate] : as_number(value(one, at)).value_or(0) + 0.0;
    hash ^= mix(std::bit_cast<std::uint64_t>(identity));
  }
  return hash;
}

bool Space::move_to(Point& at, std::size_t index, const Value& wanted) const {
  const Parameter& one = parameters_[index];
  std::optional<double> where = one.distribution.locate(wanted);
  if (where && one.grid > 0 && one.distribution.kind == Distribution::Kind::uniform) {
    double position = std::round((as_number(wanted).value_or(0) - one.distribution.low) / one.distribution.q);
    if (!same_value(one.distribution.grid_value(static_cast<std::uint32_t>(position)), wanted)) return false;
    where = (position + 0.5) / one.grid;
  }
  if (where && varies(one)) at.at(one.coordinate) = *where;
  return where.has_value();
}

void Space::move_to(Point& at, const Parameters& values) const {
  for (const auto& [parameter, wanted] : values)
    if (auto index = find(parameter)) move_to(at, *index, wanted);
}

void Space::move_to_listed(Point& at, std::size_t index, std::uint32_t position) const {
  const Parameter& one = parameters_[index];
  if (varies(one))
    at.at(one.coordinate) = (position + 0.5) / static_cast<double>(one.distribution.values.size());
}

std::string Space::wandb_json(const Parameters& parameters) const {
  using Json = nlohmann::ordered_json;
  Json all = Json::object();
  for (const auto& [name, given] : parameters) {
    Json* slot = &all;
    for (const std::string& key : parameters_.at(find(name).value_or(size())).path) slot = &(*slot)[key];
    *slot = Json::parse(to_json(given));
  }
  return text::dump_json(all);
}

Point Space::place(std::uint64_t index) const {
  Point out;
  for (auto one = parameters_.rbegin(); one != parameters_.rend(); ++one) {
    if (!varies(*one)) continue;
    out.push_back((static_cast<double>(index % one->grid) + 0.5) / one->grid);
    index /= one->grid;
  }
  std::reverse(out.begin(), out.end());
  return out;
}

}  // namespace troupe::sweep
