// Decides whether a type of this build reads saved values correctly, and which fields its structs have
// gained or lost.
//
// The layout must outlive it. One thread. After it has thrown DecodeError, it must not be used again.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/codec/layout_format.h"
#include "core/codec/saved_values.h"

namespace troupe::codec_internal {

class LayoutMatcher {
 public:
  enum class Match {
    by_type,         // It holds for all values of the saved types.
    by_count,        // It depends on the number of elements in a container.
    into_raw_bytes,  // The cursor has stopped at raw bytes, whose meaning is unknown.
  };

  // Without `may_drop`, it refuses a saved field that this build lacks.
  explicit LayoutMatcher(const Layout& saved, bool may_drop = false) : saved_(saved), may_drop_(may_drop) {}

  // Passes the saved values that decoding the shape will read. Messages refer to the offset.
  Match match(SavedValues& values, Shape shape, std::uint64_t offset);
  // See LayoutChecker::new_fields(). A struct that match() has not met is inside custom serialization, and is
  // compared with the saved struct of the same name. The result lives as long as the matcher.
  const char* new_fields(Shape in_archive);
  const std::vector<TypeIndex>& dropped_before(Shape in_archive, std::size_t field) const {
    return changes_.at(in_archive).dropped.at(field);
  }
  const std::string& dropped_field() const { return dropped_field_; }  // Describes one, or is empty.
  std::string text_of(Shape shape);

 private:
  // It is empty for a struct with the same fields.
  struct FieldChanges {
    std::vector<char> flags;
    std::map<std::size_t, std::vector<TypeIndex>> dropped;  // By the field that follows them.
    bool operator==(const FieldChanges&) const = default;
  };

  bool take(SavedValues& values, TypeIndex wanted);  // Returns false at raw bytes.
  bool take_parts(SavedValues& values, TypeIndex wanted);
  bool take_leaf(SavedValues& values, TypeIndex saved, TypeIndex wanted);
  bool must_enter(TypeIndex saved, TypeIndex wanted) const;
  bool are_counterparts(TypeIndex saved, TypeIndex wanted) const;

  void match_whole(TypeIndex saved, TypeIndex wanted);
  void match_counterparts(TypeIndex saved, TypeIndex wanted);
  void match_fields(TypeIndex saved, TypeIndex wanted);
  void drop_field(const LayoutType& saved, std::size_t field, const LayoutType& wanted);
  void set_changes(TypeIndex wanted, const FieldChanges& changes);
  [[noreturn]] void refuse(TypeIndex saved, TypeIndex wanted) const;
  std::string place() const;

  const LayoutType& own(TypeIndex index) const { return own_.types()[index]; }

  const Layout& saved_;
  bool may_drop_;
  std::string dropped_field_;
  TypeTable own_;
  std::set<std::pair<TypeIndex, TypeIndex>> matched_;  // Includes those in progress, for recursive types.
  std::map<Shape, FieldChanges> changes_;
  std::vector<std::pair<TypeIndex, std::size_t>> open_fields_;  // The enclosing structs and their fields.
  std::uint64_t offset_ = 0;
  bool used_count_ = false;
};

}  // namespace troupe::codec_internal
