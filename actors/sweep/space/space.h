// The search space of a sweep. Searchers see it as a unit cube with one coordinate for each parameter that
// varies.
//
// The plan owns it. Once it is read, it is constant and any thread may use it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/sweep/search/random.h"
#include "actors/sweep/space/constraint.h"
#include "actors/sweep/space/distribution.h"

namespace troupe::sweep {

class Space {
 public:
  // A parameter with conditions is passed to a trial only if each parent has one of the listed values.
  struct Condition {
    std::size_t parent = 0;
    std::vector<Value> values;
  };

  static constexpr std::uint64_t kMaxConstrainedGrid = 1'000'000;  // Such a grid is searched point by point.

  // `path` has the keys under which the sweep file nests the parameter. Its name joins them with dots.
  void add(std::vector<std::string> path, Distribution distribution);
  // Returns false, and adds nothing, if the parent depends on this parameter.
  bool add_condition(std::size_t index, Condition condition);
  void add_constraint(Constraint constraint) { constraints_.push_back(std::move(constraint)); }
  // Enumerates all combinations of values, with the last parameter changing fastest. Returns the name of a
  // parameter that has too many values, or an empty string on success.
  std::string become_grid();

  std::size_t size() const { return parameters_.size(); }
  const std::string& name(std::size_t index) const { return parameters_[index].name; }
  const Distribution& distribution(std::size_t index) const { return parameters_[index].distribution; }
  std::optional<std::size_t> find(std::string_view name) const;
  bool has(std::string_view name) const { return find(name).has_value(); }
  bool varies(std::size_t index) const { return varies(parameters_[index]); }  // Otherwise, it is constant.
  // Returns whether two sampled points are likely to have the same values.
  bool can_repeat() const;

  std::vector<Dimension> dimensions() const;
  // Converts a searcher's suggestion into the point of a trial.
  Point settle(Point at, bool weighted) const;
  // Draws a settled point from the distributions, or from the grid. It may violate the constraints.
  Point sample(Random& random) const;
  bool meets_constraints(const Point& at) const;
  bool values_meet_constraints(const Parameters& parameters) const;
  // Returns whether the point meets the constraints, and has no value whose probability is 0.
  bool allows(const Point& at) const;
  bool has_conditions() const;
  // Returns, for each coordinate, whether the conditions of its parameter hold.
  std::vector<bool> active_coordinates(const Point& at) const;
  // Returns the parameters whose conditions hold.
  Parameters values(const Point& at) const;
  // Returns the same number for all points that give a trial the same parameters.
  std::uint64_t key(const Point& at) const;
  // Moves `at` to the given value of a parameter. Returns false if the parameter cannot have that value.
  bool move_to(Point& at, std::size_t index, const Value& value) const;
  void move_to(Point& at, const Parameters& values) const;
  // Moves `at` to the value at a position in the parameter's list of values.
  void move_to_listed(Point& at, std::size_t index, std::uint32_t position) const;
  // Returns the JSON that Weights & Biases would pass: only nested `parameters` are nested, not dotted names.
  std::string wandb_json(const Parameters& parameters) const;

  // These return the number of points of a grid, which is at most 2^63, and one of these points.
  std::uint64_t places() const { return places_; }
  Point place(std::uint64_t index) const;
  // Returns the number of different trials in a grid, which conditions and constraints reduce.
  std::uint64_t combinations() const { return combinations_; }

 private:
  struct Parameter {
    std::string name;
    std::vector<std::string> path;
    Distribution distribution;
    std::size_t coordinate = 0;  // It is meaningful only if the parameter varies.
    std::uint32_t grid = 0;      // Its number of values in the grid, or 0 without a grid.
    std::vector<Condition> conditions = {};
  };
  static bool varies(const Parameter& one) { return one.distribution.kind != Distribution::Kind::constant; }
  static Value value(const Parameter& one, const Point& at);
  bool is_active(const Parameter& one, const Point& at) const;
  bool depends_on(std::size_t index, std::size_t ancestor) const;
  std::uint64_t count_combinations() const;

  std::vector<Parameter> parameters_;
  std::vector<Constraint> constraints_;
  std::size_t coordinates_ = 0;
  std::uint64_t places_ = 0, combinations_ = 0;
};

}  // namespace troupe::sweep
